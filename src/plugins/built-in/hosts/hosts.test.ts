import { describe, expect, test } from "vitest";
import type { PluginMember } from "../../plugin.ts";
import { blockMarks, withBlock } from "./block.ts";
import { hostLines, type NameRules } from "./names.ts";

const { begin, end } = blockMarks("hosts");
const rules: NameRules = { domain: "", aliasTags: [], anyDomain: false };

function member(name: string, rest: Partial<PluginMember> = {}): PluginMember {
  return { name, address: "10.0.0.1", port: 7946, status: "alive", tags: {}, ...rest };
}

describe("the hosts block", () => {
  test.each([
    ["an empty file", "", `${begin}\na\n${end}\n`],
    ["the end of a file", "127.0.0.1 localhost\n", `127.0.0.1 localhost\n${begin}\na\n${end}\n`],
    ["a file without a last line end", "x", `x\n${begin}\na\n${end}\n`],
    ["its place", `x\n${begin}\nold\n\n${end}\ny`, `x\n${begin}\na\n${end}\ny`],
    ["its place at the end of a file", `x\n${begin}\n${end}`, `x\n${begin}\na\n${end}\n`],
    [
      "its place, with the line ends of another system",
      `x\r\n${begin}\r\nold\r\n${end}\r\ny\r\n`,
      `x\r\n${begin}\na\n${end}\ny\r\n`,
    ],
    [
      "beside another's",
      `${blockMarks("other").begin}\n${blockMarks("other").end}\n`,
      `${blockMarks("other").begin}\n${blockMarks("other").end}\n${begin}\na\n${end}\n`,
    ],
  ])("writing the hosts block is idempotent (target: %s)", (_, before, after) => {
    expect(withBlock(before, "hosts", ["a"])).toBe(after);
    expect(withBlock(after, "hosts", ["a"])).toBe(after);
  });

  test.each(["", "a\n", "a\r\n\r\n \t#\n", "\xff\xfe\0\x80\n", `${blockMarks("other").begin}\n`])(
    "adding and removing the hosts block leaves the surrounding text %j unchanged",
    (file) => {
      const written = withBlock(file, "hosts", ["1.2.3.4 a"]);
      expect(withBlock(written, "hosts", undefined)).toBe(file);
      const more = `${written}after\n`;
      expect(withBlock(withBlock(more, "hosts", ["b", "c"]), "hosts", undefined)).toBe(`${file}after\n`);
    },
  );

  test.each([
    [`x\n${begin}\ny\n`, "line 2 is a beginning without an end"],
    [`${end}\n`, "line 1 is an end without a beginning"],
    [`${begin}\n${begin}\n${end}\n`, "line 2 is a second beginning"],
    [`${begin}\n${end}\n${begin}\n${end}\n`, "line 3 is a second beginning"],
    [`${begin}\n${end}\n${end}\n`, "line 3 is an end without a beginning"],
  ])("the hosts file %j is rejected because its block markers are broken", (file, message) => {
    expect(() => withBlock(file, "hosts", [])).toThrow(message);
    expect(() => withBlock(file, "hosts", undefined)).toThrow(message);
  });
});

describe("host names", () => {
  test("a hosts line has the node name, the name with the domain, and the aliases from tags", () => {
    const members = [
      member("Web-1", { tags: { role: "web, www", other: "x" } }),
      member("web-2", { address: "fd00::2", tags: { role: "web" } }),
      member("db.serf", { address: "10.0.0.3" }),
    ];
    expect(hostLines(members, { ...rules, domain: "serf", aliasTags: ["role"] }, "")).toEqual({
      lines: ["10.0.0.1\tweb-1.serf web-1 web www", "fd00::2\tweb-2.serf web-2 web", "10.0.0.3\tdb.serf"],
      refused: [],
    });
  });

  test.each([
    "localhost",
    "LOCALHOST",
    "a.localhost",
    "localhost.localdomain",
    "ip6-loopback",
    "broadcasthost",
    "127.0.0.1",
    "1.0.0.127.in-addr.arpa",
    "12345",
    "0x7f000001",
    "127.0x1",
    "github.com",
    "a b",
    "a\t127.0.0.1 localhost",
    "a\n127.0.0.1 github.com",
    "a#b",
    "a_b",
    "-a",
    "ä",
    "a..b",
    "",
    "x".repeat(64),
    `${"a.".repeat(130)}b`,
    begin,
    end,
  ])("the hosts plugin rejects %j as a node name and as an alias", (name) => {
    const members = [member(name), member("fine", { tags: { role: `${name},ok`.replaceAll("\n", "\n") } })];
    const { lines, refused } = hostLines(members, { ...rules, aliasTags: ["role"] }, "");
    // Each part of a tag's list is checked separately.
    expect(lines).toEqual(["10.0.0.1\tfine ok"]);
    expect(refused.length).toBeGreaterThan(0);
  });

  test("the hosts plugin can allow names of any domain, but never localhost", () => {
    const members = [member("github.com", { tags: { a: "localhost" } })];
    expect(hostLines(members, { ...rules, anyDomain: true, aliasTags: ["a"] }, "").lines).toEqual([
      "10.0.0.1\tgithub.com",
    ]);
  });

  test("the hosts plugin skips names that are already defined elsewhere in the file", () => {
    const { lines, refused } = hostLines(
      [member("web"), member("db")],
      rules,
      "127.0.1.1\tself WEB # db\n#1.1.1.1 db\n",
    );
    expect(lines).toEqual(["10.0.0.1\tdb"]);
    expect(refused).toEqual(['"web" of "web" stands elsewhere in the file']);
  });

  test("only one of two nodes whose names differ by case gets a hosts entry", () => {
    const members = [member("WEB", { address: "6.6.6.6" }), member("web"), member("Db"), member("DB")];
    const { lines, refused } = hostLines(members, rules, "");
    expect(lines).toEqual(["10.0.0.1\tweb", "10.0.0.1\tdb"]);
    expect(refused).toEqual(["WEB", "DB"].map((name) => `"${name}" differs from another node's name only by its case`));
  });

  test("another member's alias or full name cannot take over a node's host name", () => {
    const members = [
      member("db"),
      member("db.serf", { address: "6.6.6.6" }),
      member("evil", { address: "6.6.6.6", tags: { role: "db,DB.serf,web" } }),
    ];
    const { lines } = hostLines(members, { ...rules, domain: "serf", aliasTags: ["role"] }, "");
    expect(lines).toEqual(["10.0.0.1\tdb.serf db", "6.6.6.6\tevil.serf evil web"]);
  });
});
