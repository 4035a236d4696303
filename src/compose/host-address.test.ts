import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { listOwnAddresses } from "../host/network/machine-addresses.ts";
import { readWithHostAddress } from "./host-address.ts";

const agentAddress = "198.51.100.7";

/** Resolves to the content of `.env` that the deploy works with. Without the variable, Compose fails with `error`. */
async function afterDeploy(content: string | undefined, error?: string): Promise<string | undefined> {
  const folder = mkdtempSync(join(tmpdir(), "serf-ts-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const path = join(folder, ".env");
  if (content !== undefined) writeFileSync(path, content);
  return readWithHostAddress({ folder, findAgentAddress: async () => agentAddress, say() {} }, async () => {
    const text = existsSync(path) ? readFileSync(path, "utf8") : undefined;
    if (error !== undefined && !text?.includes("SERF_HOST_ADDRESS")) throw new Error(error);
    return text;
  });
}

test.each(["198.51.100.1", "127.0.0.1", "", '"198.51.100.1"'])("the agent's address replaces %j", async (value) => {
  const file = (address: string) => `A=1\r\nSERF_HOST_ADDRESS=${address}\r\nB=2`;
  expect(await afterDeploy(file(value))).toBe(file(agentAddress));
});

test.each([undefined, "A=1\n", "#SERF_HOST_ADDRESS=\n"])(
  "a project without the variable stays: %j",
  async (content) => {
    expect(await afterDeploy(content)).toBe(content);
  },
);

test.each([undefined, "A=1\n"])("a project that needs the variable gets it: %j", async (content) => {
  const error = "required variable SERF_HOST_ADDRESS is missing a value";
  expect(await afterDeploy(content, error)).toBe(`${content ?? ""}SERF_HOST_ADDRESS=${agentAddress}\n`);
});

test("another error of Compose adds no variable", async () => {
  await expect(afterDeploy("", "no configuration file provided")).rejects.toThrow("no configuration file");
});

const ownAddress = listOwnAddresses().find((address) => !/^127\.|^::1$/.test(address));

test.skipIf(ownAddress === undefined)("another address of this machine stays", async () => {
  expect(await afterDeploy(`SERF_HOST_ADDRESS=${ownAddress}`)).toBe(`SERF_HOST_ADDRESS=${ownAddress}`);
});
