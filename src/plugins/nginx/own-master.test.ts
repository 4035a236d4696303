import { expect, test } from "vitest";
import { includesIn } from "./own-master.ts";

test.each([
  ["include a.conf;", ["a.conf"]],
  ['http{include "b c/*.conf";\r\n  include\t/d ;}', ["b c/*.conf", "/d"]],
  ["# include a;\nreturn 200 'include b;'; set $x include c;", []],
])("the nginx configuration %j includes the files %j", (text, expected) => {
  expect(includesIn(text)).toEqual(expected);
});
