/** deploy/kubernetes on an API server with its controllers. There is no kubelet, so the pods are admitted but not run. */

import { tmpdir } from "node:os";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { RunningProcess } from "../support/system/processes.ts";
import { launch, oldKey, sh, until } from "./programs.ts";

const folder = `${tmpdir()}/kubernetes`;
const servers: RunningProcess[] = [];

beforeAll(async () => {
  await sh(`mkdir ${folder}; cd ${folder}
    openssl genrsa -out accounts.pem 2048
    echo secret,admin,admin,system:masters >tokens.csv
    kubectl config set-cluster test --server https://127.0.0.1:6443 --insecure-skip-tls-verify
    kubectl config set-credentials admin --token secret
    kubectl config set-context test --cluster test --user admin
    kubectl config use-context test`);
  servers.push(
    launch(`etcd --data-dir ${folder}/etcd`),
    launch(`kube-apiserver --etcd-servers http://127.0.0.1:2379 --cert-dir ${folder} --bind-address 127.0.0.1
      --advertise-address 172.18.0.1 --token-auth-file ${folder}/tokens.csv --service-account-issuer test
      --service-account-key-file ${folder}/accounts.pem --service-account-signing-key-file ${folder}/accounts.pem`),
  );
  await until("kubectl get --raw /readyz", /^ok$/, ...servers);
  servers.push(
    launch(`kube-controller-manager --kubeconfig ~/.kube/config --leader-elect=false --secure-port 0
      --controllers statefulset,serviceaccount,disruption`),
  );
  await until("kubectl get serviceaccount default", /default/, ...servers);
  await sh("kubectl label namespace default pod-security.kubernetes.io/enforce=restricted");
});

afterAll(() => Promise.all(servers.map((server) => server.kill())));

test("Kubernetes admits three pods with their volumes under the Pod Security level restricted", async () => {
  await until("! kubectl run plain --image plain --dry-run=server 2>&1", /violates PodSecurity/);
  await sh(`echo ${oldKey} | kubectl create secret generic serf --from-file=encrypt-key=/dev/stdin
    kubectl apply --validate=strict --warnings-as-errors -f deploy/kubernetes/serf.yaml`);
  await until("kubectl get pods -o name", /serf-0.*serf-1.*serf-2/s, ...servers);
  await until("kubectl get poddisruptionbudget serf -o jsonpath={.status.expectedPods}", /^3$/, ...servers);
  expect(await sh("kubectl get persistentvolumeclaims -o name | wc -l")).toBe("3");
});

test("Kubernetes replaces a deleted pod under the same name, with the same volume claim", async () => {
  const claim = "kubectl get persistentvolumeclaim state-serf-1 -o jsonpath={.metadata.uid}";
  const before = await sh(claim);
  await sh("kubectl delete pod serf-1");
  await until("kubectl get pod serf-1 -o jsonpath={..claimName}", /^state-serf-1$/, ...servers);
  expect(await sh(claim)).toBe(before);
});
