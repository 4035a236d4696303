import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { expect, onTestFinished, test } from "vitest";
import { Docker } from "../../../src/compose/docker.ts";
import { realEngine } from "../../../src/compose/engine.ts";
import { waitFor } from "../../support/wait-for.ts";

// An open pipe would keep `serf compose-deploy` from ending.
test.skipIf(process.platform === "win32")("an aborted command's pipes close, also if docker is a wrapper", async () => {
  const folder = mkdtempSync(`${tmpdir()}/docker-`);
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const outlivesWrapper =
    "trap '' PIPE; touch started; while [ -e started ] && echo; do sleep 0.05; done; touch closed";
  writeFileSync(`${folder}/docker`, `#!/bin/sh\n(${outlivesWrapper})\nexit\n`, { mode: 0o755 });
  const over = new AbortController();
  const reading = new Docker(realEngine, folder, { PATH: `${folder}:${process.env["PATH"]}` }).read(
    ["wait"],
    over.signal,
  );
  await waitFor(() => existsSync(`${folder}/started`), { what: "the command's start" });
  over.abort();
  await expect(reading).rejects.toThrow("aborted");
  await waitFor(() => existsSync(`${folder}/closed`), { what: "the closed pipe" });
});

test.skipIf(process.platform === "win32")(
  "a listing skips a container that has just gone, but hides no other error",
  async () => {
    const folder = mkdtempSync(`${tmpdir()}/docker-`);
    onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
    const left = {
      Id: "a",
      Name: "/a",
      State: { ExitCode: 0 },
      Config: { Labels: {} },
      HostConfig: {},
      NetworkSettings: {},
    };
    const script = `[ $1 != ps ] || exec printf 'a\\nb\\n'\necho '${JSON.stringify([left])}'; echo "$ERROR" >&2; exit 1`;
    writeFileSync(`${folder}/docker`, `#!/bin/sh\n${script}\n`, { mode: 0o755 });
    const list = (ERROR: string) =>
      new Docker(realEngine, folder, { PATH: `${folder}:${process.env["PATH"]}`, ERROR }).listAll();
    expect(await list("Error: No such container: b")).toMatchObject([{ name: "a" }]);
    expect(await list("WARNING: no config\nError: No such container: b\nA wrapper's note")).toHaveLength(1);
    await expect(list("Cannot connect to the Docker daemon")).rejects.toThrow("Cannot connect");
  },
);
