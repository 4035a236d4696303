import { expect, test } from "vitest";
import { fileRoutes } from "./file-routes.ts";

const asked = ["10.0.0.1:80", "[fd00::1]:80"];
const statesOf = (loaded: string, wanted: string, isDrain: boolean) =>
  fileRoutes({ path: "/site", loaded, wanted }, asked, isDrain).map(({ state }) => state);

test.each([
  ["to 10.0.0.1:80", ["routed"]],
  ['url = "http://[fd00::1]:80/"', ["routed"]],
  ['.host = "10.0.0.1";\r\n.port = "80";', ["routed"]],
  ["to 10.0.0.1:8080 110.0.0.1:80 10.0.0.11:80", []],
])("a stale file with %j has the routes %j", (loaded, states) => {
  expect(statesOf(loaded, "", true)).toEqual(states);
});

test("an endpoint that the template still lists holds no drain up, and one that it adds is missing", () => {
  expect(statesOf(asked[0]!, asked.join(), true)).toEqual([]);
  expect(statesOf(asked[0]!, asked.join(), false)).toEqual(["routed", "missing"]);
});

test.each([
  ["to web-1:80\nto web-2:80", "to web-2:80", true, ["routed", "routed"]],
  ["to localhost:81", "to localhost:81\nto localhost:80", false, ["missing", "missing"]],
  ["bind 127.0.0.1\nto localhost:80", "to localhost:80\nto localhost:81", false, ["routed", "routed"]],
  ['{"host": "web-1", "port": 80}', "{}", true, ["routed", "routed"]],
  ["listen 80\nto web-1:81", "listen 80", true, []],
  ["to web-1:80", "to web-1:80", false, []],
])(
  "a file with host names that has %j and should have %j is judged by its ports",
  (loaded, wanted, isDrain, states) => {
    expect(statesOf(loaded, wanted, isDrain)).toEqual(states);
  },
);
