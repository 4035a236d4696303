/** Other programs that run `true` on many machines. Here all machines are on loopback. */

import { execFileSync, spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import type { Sandbox } from "../../test/support/sandbox.ts";
import { RunningProcess } from "../../test/support/system/processes.ts";
import { waitFor } from "../../test/support/wait-for.ts";

export interface Contender {
  readonly title: string;
  readonly command: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** Its output must contain this, if the exit code does not prove that all machines took part. */
  readonly proof?: string;
}

export function find(program: string): string | undefined {
  const path = spawnSync("sh", ["-c", `PATH=$PATH:/usr/sbin command -v ${program}`], {
    encoding: "utf8",
  }).stdout.trim();
  if (path === "") console.error(`SKIPPED: ${program} is not installed`);
  return path || undefined;
}

export function startServer(sandbox: Sandbox, program: string, args: readonly string[]): RunningProcess {
  const server = new RunningProcess(program, args, { title: program, env: { CHECKPOINT_DISABLE: "1" } });
  sandbox.onClose(() => server.kill());
  return server;
}

/** One sshd stands for all machines. The key exchange is the fastest one, not the default. */
export async function startSsh(sandbox: Sandbox, names: readonly string[]): Promise<Contender[]> {
  const sshd = find("sshd");
  if (sshd === undefined) return [];
  const [folder, port] = [await sandbox.folder(), await sandbox.port()];
  const write = (name: string, ...lines: string[]) => writeFileSync(`${folder}/${name}`, `${lines.join("\n")}\n`);
  execFileSync("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-f", `${folder}/key`]);
  write(
    "sshd",
    `ListenAddress 127.0.0.1:${port}`,
    `HostKey ${folder}/key`,
    `AuthorizedKeysFile ${folder}/key.pub`,
    "AuthenticationMethods publickey",
    "StrictModes no",
    "MaxStartups 100",
    "PidFile none",
    `SetEnv HOME=${folder}`,
  );
  write(
    "ssh",
    "HostName 127.0.0.1",
    `Port ${port}`,
    `IdentityFile ${folder}/key`,
    `UserKnownHostsFile ${folder}/known`,
    "StrictHostKeyChecking accept-new",
    "KexAlgorithms curve25519-sha256",
  );
  const server = startServer(sandbox, sshd, ["-D", "-e", "-f", `${folder}/sshd`]);
  await waitFor(() => server.output.includes("listening"), { what: "sshd", witnesses: [server] });
  const fresh = `-F ${folder}/ssh`;
  const kept = `${fresh} -o ControlMaster=auto -o ControlPersist=5 -o ControlPath=${folder}/%n`;
  const pdsh = (ssh: string) => [
    "pdsh",
    "-S",
    "-R",
    "exec",
    "-w",
    names.join(),
    "ssh",
    ...ssh.replace("%", "%%").split(" "),
    "%h",
    "true",
  ];
  return [
    { title: "`pdsh`", command: pdsh(fresh) },
    { title: "`pdsh`, SSH connections already open", command: pdsh(kept) },
    {
      title: "`ansible -m raw`, SSH connections already open",
      command: ["ansible", "all", "-i", names.join(), "-f", String(names.length), "-m", "raw", "-a", "true"],
      env: { ANSIBLE_SSH_ARGS: kept, ANSIBLE_HOME: folder, LC_ALL: "C.UTF-8" },
    },
  ].filter(({ command }) => find(command[0]!) !== undefined);
}

export async function startConsul(sandbox: Sandbox, names: readonly string[]): Promise<Contender[]> {
  const consul = find("consul");
  if (consul === undefined) return [];
  const folder = await sandbox.folder();
  const [seed, http] = [await sandbox.port(), await sandbox.port()];
  const agents: RunningProcess[] = [];
  for (const [index, name] of names.entries()) {
    const server = index === 0;
    const config = {
      node_name: name,
      data_dir: `${folder}/${name}`,
      bind_addr: "127.0.0.1",
      server,
      bootstrap: server,
      retry_join: [`127.0.0.1:${seed}`],
      retry_interval: "1s",
      disable_update_check: true,
      disable_remote_exec: false,
      ports: {
        dns: -1,
        serf_wan: -1,
        server: await sandbox.port(),
        serf_lan: server ? seed : await sandbox.port(),
        http: server ? http : -1,
      },
    };
    writeFileSync(`${folder}/${name}.json`, JSON.stringify(config));
    agents.push(startServer(sandbox, consul, ["agent", `-config-file=${folder}/${name}.json`]));
  }
  await waitFor(() => agents.every(({ output }) => output.includes("Synced node info")), {
    what: "Consul",
    deadlineMs: 90_000,
    witnesses: agents.slice(0, 2),
  });
  const command = [consul, "exec", `-http-addr=127.0.0.1:${http}`, "true"];
  return [
    {
      title: "`consul exec`, which ends after 2 s of silence",
      command,
      proof: `${names.length} / ${names.length} node`,
    },
  ];
}
