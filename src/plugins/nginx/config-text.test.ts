import { expect, test } from "vitest";
import { claimsIn, includesIn } from "./config-text.ts";

test.each([
  ["include a.conf;", ["a.conf"]],
  ['http{include "b c/*.conf";\r\n  include\t/d ;}', ["b c/*.conf", "/d"]],
  ["# include a;\nreturn 200 'include b;'; set $x include c;", []],
])("the nginx configuration %j includes the files %j", (text, expected) => {
  expect(includesIn(text).map(({ pattern }) => pattern)).toEqual(expected);
});

test("each server of an nginx configuration claims its names at its addresses, and a default server all others", () => {
  const text = `server { listen 80 default_server; } upstream u { server a:1; }
    server { server_name A.example; listen [::]:443 ssl; # listen 81;\n }`;
  expect(claimsIn(text)).toEqual([" *:80", "a.example :::443"]);
});
