/** Configuration files with the typical defects of editors, Windows, spreadsheets and shells. */

import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { type LoadedConfig, loadConfig } from "./config.ts";

const key = "T9jncgl9mbLus+baTTa7q7nPSUrXwbDi2dhbtqir37s=";
const sample = '{\n  "node_name": "München",\n  "tags": {"city": "Zürich"},\n  "start_join": ["10.0.0.1"]\n}\n';
let folder = "";
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "serf-ts-config-files-"));
});
afterEach(() => rmSync(folder, { recursive: true }));

function file(name: string, content: string | Uint8Array | object): string {
  const path = join(folder, name);
  const isPlain = typeof content === "object" && !(content instanceof Uint8Array);
  writeFileSync(path, isPlain ? JSON.stringify(content) : content);
  return path;
}

function load(path: string, flags: Record<string, unknown> = {}): LoadedConfig {
  return loadConfig({ configPaths: [path], ...flags }, "host-1");
}

function problemOf(path: string): string {
  try {
    load(path);
  } catch (error) {
    return String(error);
  }
  return "none";
}

describe("a configuration file", () => {
  test.each<[how: string, content: string | Uint8Array]>([
    ["UTF-8 with a byte-order mark", `\ufeff${sample}`],
    ["UTF-16, little endian", Buffer.from(`\ufeff${sample}`, "utf16le")],
    ["UTF-16, big endian", Buffer.from(`\ufeff${sample}`, "utf16le").swap16()],
    ["UTF-8 with Windows line ends", sample.replaceAll("\n", "\r\n")],
    ["UTF-8 with the line ends of old Macs", sample.replaceAll("\n", "\r")],
    ["UTF-8 with empty lines around it", `\n\n${sample}\n\n`],
  ])("a configuration file is read as %s", (_, content) => {
    const { config, notices } = load(file("a.json", content));
    expect(config).toMatchObject({ nodeName: "München", tags: { city: "Zürich" }, startJoin: ["10.0.0.1"] });
    expect(notices).toEqual([]);
  });

  test.each([
    ["in Latin-1", Buffer.from(sample, "latin1")],
    ["in UTF-16 without a mark", Buffer.from('{"node_name": "a"}', "utf16le")],
    ["with zero bytes", new Uint8Array(4096)],
  ])("a configuration file %s is rejected with its path and the next step", (_, content) => {
    const path = file("a.json", content);
    expect(problemOf(path)).toContain(
      `Error decoding '${path}': the text is not UTF-8, or is damaged. Save the file as UTF-8`,
    );
  });

  test("a duplicate configuration key causes a warning, even in another letter case, except for tag names", () => {
    const twice = file("a.json", '{"node_name": "a",\n"Node_Name": "b"}');
    expect(load(twice)).toMatchObject({
      config: { nodeName: "b" },
      notices: [`Warning: '${twice}' repeats "Node_Name" at line 2, column 1. Keep only one`],
    });
    const inside = file("b.json", '{"discover": "x", "mdns": {"interface": "a", "Interface": "b"}}');
    expect(load(inside).notices).toEqual([
      expect.stringContaining('repeats "Interface" in "mdns" at line 1, column 46'),
    ]);
    const tags = file("c.json", '{"tags": {"role": "a", "Role": "b"}}');
    expect(load(tags)).toMatchObject({ config: { tags: { role: "a", Role: "b" } }, notices: [] });
  });
});

describe("a configuration directory", () => {
  test("a configuration directory can contain the agent's own keyring, tags and snapshot files", () => {
    file("a.json", {
      keyring_file: join(folder, "keyring.json"),
      tags_file: join(folder, "..", folder.split("/").at(-1)!, "tags.json"),
      snapshot_path: join(folder, "snapshot.json"),
      bind: "10.0.0.1",
    });
    file("keyring.json", [key]);
    file("tags.json", { role: "web", bind: "x", dc: "eu" });
    file("snapshot.json", "alive: a 10.0.0.1:7946\n");
    expect(load(folder).config).toMatchObject({ bind: "10.0.0.1", role: "", tags: {} });
  });

  test("a configuration directory can contain a keyring file that a flag names through a symlink", () => {
    file("keyring.json", [key]);
    const link = join(folder, "link");
    symlinkSync(join(folder, "keyring.json"), link);
    expect(load(folder, { keyringFile: link }).config).toMatchObject({ keyringFile: link });
  });

  test("an unreferenced keyring file in a configuration directory is rejected with a hint to set keyring_file", () => {
    const path = file("keyring.json", [key]);
    expect(problemOf(folder)).toContain(
      `'${path}': the file must contain one JSON object. If it is a keyring, set "keyring_file" to its path, or move it`,
    );
  });

  test("editor backup files and subdirectories in a configuration directory are ignored", () => {
    file("a.json", { bind: "10.0.0.1" });
    for (const name of ["a.json~", ".a.json.swp", "#a.json#", "._a.json", "a.json.bak"]) file(name, "\0\x05\x16");
    symlinkSync("user@host.1234:5678", join(folder, ".#a.json"));
    mkdirSync(join(folder, "sub"));
    symlinkSync(join(folder, "sub"), join(folder, "sub.json"));
    expect(load(folder).config.bind).toBe("10.0.0.1");
  });

  test("a dangling symlink in a configuration directory is an error", () => {
    symlinkSync("/nowhere/a.json", join(folder, "a.json"));
    expect(problemOf(folder)).toContain("a.json: no such file or directory");
  });
});

describe("configuration values", () => {
  test("empty or blank values in files, flags and environment variables count as unset", () => {
    const path = file("a.json", {
      start_join: ["", " ", "10.0.0.1 "],
      retry_join: [""],
      event_handlers: ["", "x.sh"],
      node_name: " ",
      bind: "\t",
      rpc_addr: "",
    });
    expect(load(path, { startJoin: [" "] })).toMatchObject({
      config: {
        startJoin: ["10.0.0.1"],
        retryJoin: [],
        eventHandlers: ["x.sh"],
        nodeName: "host-1",
        bind: "0.0.0.0",
        rpcAddress: "127.0.0.1:7373",
      },
      notices: [],
    });
    const environment = { SERF_START_JOIN: "", SERF_RETRY_JOIN: " ", SERF_BIND: " ", SERF_NODE_NAME: "web\r" };
    expect(loadConfig({ configPaths: [""] }, "host-1", environment)).toMatchObject({
      config: { startJoin: [], retryJoin: [], bind: "0.0.0.0", nodeName: "web" },
      notices: ["Using SERF_NODE_NAME from the environment"],
    });
  });

  test("whitespace is trimmed from addresses and keys, while odd names and tags are kept with a warning", () => {
    const tags = { role: "web ", dc: "eu" };
    const path = file("a.json", { node_name: "a\0", bind: " 10.0.0.1\n", encrypt_key: `${key}\r\n`, tags });
    expect(load(path)).toMatchObject({
      config: { nodeName: "a\0", bind: "10.0.0.1", encryptKey: key, tags },
      notices: [
        'Warning: node_name begins or ends with a space, or has a control character: "a\\u0000"',
        'Warning: tag "role" begins or ends with a space, or has a control character: "web "',
      ],
    });
  });

  test("a node name or tag that contains the Unicode replacement character is rejected", () => {
    const lost = "has characters that were lost, since they were not UTF-8";
    expect(() => loadConfig({ nodeName: "M\ufffdnchen" }, "host-1")).toThrow(`node_name ${lost}: "M\ufffdnchen"`);
    expect(() => loadConfig({ tags: { city: "M\ufffdnchen" } }, "host-1")).toThrow(`tags ${lost}`);
  });

  test("bytes that are not UTF-8 are allowed in tags, but not in the node name", () => {
    expect(() => loadConfig({ nodeName: "M\udcfcnchen" }, "host-1")).toThrow(
      "node_name has characters that are not UTF-8",
    );
    expect(loadConfig({ tags: { city: "M\udcfcnchen" } }, "host-1").config.tags).toEqual({ city: "M\udcfcnchen" });
  });
});
