import { hostname } from "node:os";
import { expect, test } from "vitest";
import { chooseName } from "../../../src/host/machine-name.ts";
import { systemOf } from "../../../src/host/system.ts";
import { useSandbox } from "../../support/sandbox.ts";

const sandbox = useSandbox();

test.each(["darwin", "win32"] as const)(
  "on %s, only one unnamed node has the host name at a time",
  async (platform) => {
    const real = systemOf(platform);
    const port = await sandbox.port();
    const system = { ...real, lockAddress: (name: string) => ({ ...real.lockAddress(name), port }) };
    const first = await chooseName(1, system);
    const second = await chooseName(2, system);
    await Promise.all([first.release(), second.release()]);
    const third = await chooseName(3, system);
    await third.release();
    expect([first.name, second.name, third.name]).toEqual([hostname(), `${hostname()}-2`, hostname()]);
  },
);

test("on Windows, only a shell command line is passed without Node's quoting", () => {
  const { shell, spawnOptions } = systemOf("win32");
  const command = shell('"C:\\a b\\x.exe" "y z"');
  expect(command.slice(1).join(" ")).toBe('/d /s /c ""C:\\a b\\x.exe" "y z""');
  expect(spawnOptions(command, true)).toEqual({ windowsHide: true, windowsVerbatimArguments: true });
  expect(spawnOptions(["x.exe", "y z"], true)).toEqual({ windowsHide: true, windowsVerbatimArguments: false });
});
