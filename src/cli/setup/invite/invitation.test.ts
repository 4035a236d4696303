import { expect, test } from "vitest";
import { decodeText } from "../../../base/text/text-encoding.ts";
import { formatInvitation, type Invitation, parseInvitation } from "./invitation.ts";

const key = Buffer.alloc(32, 251).toString("base64");
const invitation: Invitation = { key, seeds: ["10.7.0.4:7946", "[fd00::4]:8000"], label: "blå", profile: "wan" };
const line = formatInvitation(invitation);
const withFields = (fields: object) => parseInvitation(formatInvitation({ ...invitation, ...fields }));

test.each([
  ["as printed", Buffer.from(`${line}\n`)],
  ["with a BOM, spaces and CRLF", Buffer.from(`\ufeff  ${line} \r\n\r\n`)],
  ["wrapped and indented", Buffer.from(line.replace(/.{37}/g, "$&\r\n\t "))],
  ["as PowerShell saves it", Buffer.from(`\ufeff${line}\r\n`, "utf16le")],
])("an invitation is read %s", (_, bytes) => {
  expect(parseInvitation((decodeText(bytes) as { text: string }).text)).toEqual({ value: invitation });
});

test("an invitation that is cut anywhere is refused", () => {
  for (let end = 0; end < line.length; end++) expect(parseInvitation(line.slice(0, end))).toHaveProperty("problem");
});

test.each([
  ["SWMTKN-1-3pu6hszjas19", 'it does not begin with "serf1."'],
  [line.replace("serf1", "serf2"), "it needs a later version of serf-ts on this machine"],
  [line.replace(/.{40}/, "$&\n> "), "it is cut off or damaged"],
  [`serf1.${Buffer.from("null").toString("base64url")}`, 'it has no valid "key"'],
])("the foreign text %# is refused", (text, problem) => {
  expect(parseInvitation(text)).toEqual({ problem });
});

test("fields of later versions are dropped", () => {
  expect(withFields({ event_handlers: ["sh"], expires: 1 })).toEqual({ value: invitation });
});

test.each([
  ["seeds", ["exec=touch /tmp/x"]],
  ["seeds", ["10.7.0.4:7946", "exec=id/10.7.0.4:7946"]],
  ["seeds", ["seed.example:7946"]],
  ["seeds", ["10.7.0.4"]],
  ["seeds", ["10.7.0.4:0"]],
  ["seeds", []],
  ["key", ""],
  ["key", key.slice(4)],
  ["label", "å".repeat(128)],
  ["profile", "fast"],
])("an invitation with %s %o is refused, without a quote", (field, value) => {
  expect(withFields({ [field]: value })).toEqual({ problem: `it has no valid "${field}"` });
});
