/** Tries the guides' answers to common questions on the first server, as printed. Each test continues the one before. */

import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { expect, test } from "vitest";
import { quote } from "../support/system/prompt.ts";
import { readGuide, stepsOf, useReader } from "./reader.ts";

const { follow, job, losingNoRequest, run, site, until } = useReader();
const actionlint = "out/cache/peers/actionlint";

/** The first block of code below the heading that begins with these words. */
function blockBelow(page: string, heading: string): string {
  const section = readGuide(page)
    .split(/^##+ /m)
    .find((text) => text.startsWith(heading));
  return /^```\w+\n(.*?)^```/ms.exec(section!)![1]!;
}

/** Sends requests over one connection. Resolves to the different values of a variable of curl's `--write-out`. */
async function askMany(count: number, variable: string): Promise<string[]> {
  const values = await run(
    "computer",
    `curl -s -o /dev/null -w '%{${variable}}\\n' https://shop.example/?[1-${count}]`,
  );
  return [...new Set(values.split("\n"))];
}

/** Resolves to the number of instances that the access log shows for six new requests. */
async function countAnsweringInstances(path: string): Promise<number> {
  await run("computer", `for i in 1 2 3 4 5 6; do curl -fsS https://shop.example/?${path}; done`);
  const lines = `${blockBelow("SITES", "Access log").split("\n")[0]!.replace("-n 1", "-n 50")} | grep ${path}`;
  await until("web-1", `[ $(${lines} | wc -l) = 6 ]`);
  return new Set((await run("web-1", lines)).match(/shop-web-\d+/g)).size;
}

test("the site serves HTTP/2", async () => {
  await follow(stepsOf(/^[123]/));
  expect(await askMany(1, "http_version")).toEqual(["2"]);
});

test.skipIf(!existsSync(actionlint))("actionlint accepts the job for GitHub Actions", () => {
  const input = blockBelow("FIRST-SERVER", "GitHub Actions");
  expect(spawnSync(actionlint, ["-"], { input, encoding: "utf8" })).toMatchObject({ status: 0, stdout: "" });
});

test("the scripts of the job for GitHub Actions build an image, and deploy it", async () => {
  const [, build, deploy] = blockBelow("FIRST-SERVER", "GitHub Actions").split(/- env:.*?run: \|/s);
  const commit = "0123456789abcdef0123456789abcdef01234567";
  // The reader's computer has no Docker.
  await run(
    "web-1",
    `REGISTRY_PASSWORD=secret GITHUB_SHA=${commit}; cd $(mktemp -d)
    printf 'FROM registry.example/shop:1.0\\nENV BUILT=yes' >Dockerfile
    ${build}
    docker rmi registry.example/shop:${commit}`,
  );
  const variables = `SSH_KEY=$(cat ci) KNOWN_HOSTS=$(ssh-keygen -F shop.example) GITHUB_SHA=${commit}`;
  const asOnRunner = "ssh() { command ssh -F none -o IdentitiesOnly=yes -o BatchMode=yes $@; }";
  const output = await run("computer", `${variables}; ${asOnRunner}; cd $(mktemp -d)\n${deploy}`);
  expect(output).toContain(`shop have version ${commit}`);
});

test("a run shows the application's log", async () => {
  await run("web-1", "cd /srv/shop; docker compose exec -T web /busybox sh -c 'echo an order >/proc/1/fd/1'");
  expect(await follow(stepsOf(/^Application logs/))).toContain("web-1 | an order");
});

test("a prune keeps the image for a rollback, which then needs no registry", async () => {
  await job("1.1");
  await job("1.2");
  expect(await run("web-1", "serf rollback -dry-run shop")).toBe("web-1: 1.2 → 1.1");
  await run("web-1", blockBelow("DEPLOY", "Remove old images"));
  expect(await run("web-1", "docker images --format {{.Tag}} | sort | xargs")).toContain("1.1 1.2");
  await run("computer", "systemctl kill --signal=STOP registry");
  await run("web-1", "serf rollback shop").finally(() => run("computer", "systemctl kill --signal=CONT registry"));
  expect(await site()).toBe("shop 1.1");
});

test("staging has its own version", async () => {
  await run("web-1", "echo MODE=staging >staging.env");
  await follow(stepsOf(/^Staging/));
  expect([await run("computer", "curl -fsS https://staging.shop.example"), await site()]).toEqual([
    "shop 1.0",
    "shop 1.1",
  ]);
});

test("a request may take longer than Debian's 50 seconds", async () => {
  const slow = "#!/busybox sh\nsleep 53\necho; echo done";
  await run(
    "web-1",
    `echo ${quote(slow)} | install /dev/stdin report; cd /srv/shop; docker compose cp ~/report web:/www/cgi-bin`,
  );
  await losingNoRequest(() => run("web-1", blockBelow("SITES", "Raise the gateway timeout")));
  expect(await run("computer", "curl -fsS https://shop.example/cgi-bin/report")).toBe("done");
});

test("three containers share the requests, until sessions are sticky", async () => {
  await losingNoRequest(() =>
    run("web-1", "sed -i 's/^    env_file: .env/&\\n    scale: 3/' /srv/shop/compose.yaml; serf restart shop"),
  );
  expect(await countAnsweringInstances("shared")).toBeGreaterThan(1);
  await run("web-1", blockBelow("SITES", "Sticky sessions"));
  expect(await countAnsweringInstances("sticky")).toBe(1);
});

test("the rate limit refuses a fast client, and a deploy works with that template", async () => {
  const template = await run("web-1", "serf plugin haproxy template");
  const limited = template.replace("{{#each servers}}", `${blockBelow("SITES", "Rate limit")}$&`);
  await run(
    "web-1",
    `echo ${quote(limited)} >/etc/haproxy/serf.hbs; serf plugin configure haproxy template=/etc/haproxy/serf.hbs`,
  );
  await losingNoRequest(() => job("1.3"));
  expect(await askMany(150, "http_code")).toEqual(["200", "429"]);
  expect(await run("web-1", "curl -fsS https://shop.example")).toBe("shop 1.3");
});
