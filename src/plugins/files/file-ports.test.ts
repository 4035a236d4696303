import { expect, test } from "vitest";
import { findOwnPorts } from "./file-ports.ts";

test.each([
  [":8080 { to 10.0.0.1:8000 }", [8080]],
  [":8080 { to localhost:8000 }", [8080]],
  [":8000 { to web-1:8000 }", [8000]],
  ["listen 10.0.0.1:8443; admin localhost:2019", [8443, 2019]],
])("the program of a file with %j may listen at the ports %j, besides 80 and 443", (text, ports) => {
  expect(findOwnPorts(text, new Set(["10.0.0.1:8000"]))).toEqual([80, 443, ...ports]);
});
