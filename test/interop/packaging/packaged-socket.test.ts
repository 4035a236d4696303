/** Commands without an address, as under sudo or ssh. Each test has its own network and its own /var/lib. */

import { fileURLToPath } from "node:url";
import { describe, expect, onTestFinished, test } from "vitest";
import { useSandbox } from "../../support/sandbox.ts";
import { whyNoMounts } from "../../support/system/mounts.ts";
import { canOpenShellSession, ShellSession } from "../../support/system/shell-session.ts";
import { waitFor } from "../../support/wait-for.ts";

const sandbox = useSandbox();
const command = `'${process.execPath}' '${fileURLToPath(new URL("../../../dist/serf.cjs", import.meta.url))}'`;
const socket = "unix:///var/lib/serf/rpc.sock";
const refused = "Error connecting to Serf agent: dial tcp 127.0.0.1:7373: connect: connection refused\n";
const [oldKey, newKey] = [1, 2].map((byte) => Buffer.alloc(16, byte).toString("base64"));

async function openMachine() {
  const shell = new ShellSession(await sandbox.folder());
  onTestFinished(() => shell.close());
  const run = (line: string) => shell.run(line);
  await run(`mount -t tmpfs none /var/lib && mkdir -m 750 /var/lib/serf || exit; serf() { ${command} "$@"; }`);
  const flags = `-node=packaged -bind=127.0.0.1 -encrypt=${oldKey} -event-handler=run:job=true -rpc-addr=${socket}`;
  const startAgent = () => run(`${command} agent ${flags} >log & agent=$!; serf wait -rpc-addr=${socket}`);
  /** Returns the command for another user. The clone can be in a home that only root may read. */
  const commandOf = async (user: number) => {
    await run(`cp -n ${command} '${import.meta.dirname}'/../../../dist/serf-*.cjs /var/lib/`);
    return `setpriv --reuid=${user} --regid=${user} --clear-groups /var/lib/node /var/lib/serf.cjs`;
  };
  /** Starts an agent of the user 65533. */
  const startOther = async (address = "127.0.0.1:7373") =>
    run(`${await commandOf(65_533)} agent -node=other -bind=127.0.0.1:0 -rpc-addr=${address} >other & other=$!
      serf wait -rpc-addr=${address}`);
  return { run, startAgent, commandOf, startOther };
}

describe.skipIf(!canOpenShellSession() || whyNoMounts() !== undefined)("the socket of the packaged agent", () => {
  test("commands find it, also if it appears while they wait", async () => {
    const { run, startAgent } = await openMachine();
    expect(await run("serf members 2>/dev/null")).toBe(refused);
    // This server ends after the first attempt of `serf wait`.
    const server = `'${process.execPath}' -e 'net.createServer(() => process.exit()).listen(7373, "127.0.0.1")'`;
    await run(`serf wait -timeout=50s & waiting=$!; ${server}`);
    await startAgent();
    expect(await run("serf members")).toContain("packaged");
    expect(await run("wait $waiting; echo $?")).toBe("0\n");
    expect(await run("serf healthcheck")).toBe(`The agent at ${socket} answers\n`);
    expect(await run("serf run -node packaged job")).toContain("1 ok: packaged");
    expect(await run("serf doctor")).toContain("in full: 1 of 1");
  });

  test("the dashboard and the monitor use it, and the dashboard returns to it after a restart", async () => {
    const { run, startAgent } = await openMachine();
    const get = (path: string) =>
      run(
        `'${process.execPath}' -e 'fetch("http://127.0.0.1:7380${path}", { headers: { Authorization: "Bearer t" } }).then((r) => r.text()).then(console.log)'`,
      );
    await startAgent();
    await run("serf dashboard -token=t >/dev/null 2>&1 & serf monitor >monitor 2>&1 &");
    await expect.poll(() => run("cat monitor")).toContain("packaged");
    await expect.poll(() => get("/v1/agent")).toContain(socket);
    await run("kill $agent; wait $agent");
    await startAgent();
    await run("serf tags -set life=second");
    await expect.poll(() => get("/v1/members")).toContain("second");
  });

  test("it replaces neither a given address nor the user's own agent at the default address", async () => {
    const { run, startAgent } = await openMachine();
    await startAgent();
    expect(await run("serf members -rpc-addr=127.0.0.1:7373")).toContain(refused);
    expect(await run("SERF_RPC_ADDR=127.0.0.1:7373 serf members")).toContain(refused);
    await run("SERF_RPC_AUTH=a serf agent -node=other -bind=127.0.0.1:0 >other &");
    await expect.poll(() => run("serf members -rpc-auth=a")).toContain("other  ");
    expect(await run("serf members -rpc-auth=b")).toContain("Invalid authentication token");
  });

  test("commands prefer it to another user's agent, and send that agent nothing", async () => {
    const { run, startAgent, commandOf } = await openMachine();
    await startAgent();
    const listener = `net.createServer((c) => c.pipe(process.stdout, { end: false })).listen(7373, () => console.log("up"))`;
    await run(`${(await commandOf(65_533)).replace("/var/lib/serf.cjs", `-e '${listener}'`)} >received &`);
    await expect.poll(() => run("cat received")).toBe("up\n");
    expect(await run("serf healthcheck")).toBe(`The agent at ${socket} answers\n`);
    expect(await run(`serf wait && serf keys -install=${newKey}`)).toContain("Successfully");
    await run("serf members -rpc-auth=secret");
    expect(await run("cat received")).toBe("up\n");
  });

  test.each(["127.0.0.1:7373", "0.0.0.0:7373", ":7373"])(
    "while it listens, only the owner reaches an agent at %s without an address",
    async (address) => {
      const { run, startAgent, commandOf, startOther } = await openMachine();
      const [owner, third] = [await commandOf(65_533), await commandOf(65_532)];
      await startOther(address);
      await startAgent();
      expect(await run(`${owner} members`)).toMatch(/^other /);
      expect(await run("serf members")).toMatch(/^packaged /);
      expect(await run(`${third} members`)).toMatch(/belongs to another user.*no permission to open/s);
      expect(await run(`${third} members -rpc-addr=127.0.0.1:7373`)).toMatch(/^other /);
      // This leaves the socket's file behind.
      await run("kill -9 $agent; wait $agent");
      for (const serf of ["serf", third]) expect(await run(`${serf} members`)).toMatch(/^other /);
    },
  );

  test("a command does not reconnect to another user's agent that has replaced its own", async () => {
    const { run, startAgent, startOther } = await openMachine();
    await run(`${command} agent -node=own -bind=127.0.0.1:0 >own & own=$!; serf wait`);
    await startAgent();
    await run("serf dashboard >dashboard 2>&1 &");
    await expect.poll(() => run("cat dashboard")).toContain("http://");
    await run("kill $own; wait $own");
    await startOther();
    const clients = async () => Number(await run("grep -c 'Accepted client' other"));
    const before = await clients();
    // A dashboard that has reconnected makes no second attempt.
    await waitFor(async () => (await clients()) >= before + 2, { what: "two attempts", deadlineMs: 30_000 });
    const get = 'fetch("http://127.0.0.1:7380/v1/members").then((r) => r.text()).then(console.log)';
    expect(await run(`'${process.execPath}' -e '${get}'`)).not.toContain('"other"');
  });

  test("a user who may not open it is told so", async () => {
    const { run, startAgent, commandOf } = await openMachine();
    await startAgent();
    await run("chown 65534:65534 /var/lib/serf");
    const asUser = await commandOf(65_533);
    expect(await run(`${asUser} members 2>/dev/null`)).toBe(refused);
    for (const words of ["members", "healthcheck", "wait -timeout=0"])
      expect(await run(`${asUser} ${words}`)).toMatch(/no permission to open .*rpc.sock.* sudo/);
  });

  test("serf keys reads a key from standard input, as editors save it", async () => {
    const { run, startAgent } = await openMachine();
    await startAgent();
    const keys = `serf keys -rpc-addr=${socket}`;
    expect(await run(`printf '\\xef\\xbb\\xbf${newKey} \\r\\n' | ${keys} -install=-`)).toContain("Successfully");
    expect(await run(`echo ${newKey} | iconv -t UTF-16 | ${keys} -use -`)).toContain("Successfully");
    expect(await run(`printf ${oldKey} | ${keys} -remove=-`)).toContain("Successfully");
    expect((await run(`${keys} -list`)).match(/\S+==/g)).toEqual([newKey]);
    for (const source of ["true", `printf '${oldKey}\\n${newKey}'`, "cat /dev/zero 2>/dev/null", "printf '\\xff'"])
      expect(await run(`${source} | ${keys} -install=-; echo $?`)).toMatch(/^Error .* exactly one key.*\n1\n$/);
  });
});
