import { Context } from "hono";
import { expect, test } from "vitest";
import { Access } from "./access.ts";

type Headers = Record<string, string>;

const requestWith = (headers: Headers, method = "GET") =>
  new Context(new Request("http://localhost/", { method, headers: { host: "localhost", ...headers } }));

const common = { token: "sésame", isOpenLocally: false, scheme: "http", loginCommand: "" } as const;
const servers = {
  "a token": new Access({ ...common, publicUrl: undefined }),
  "a public URL": new Access({ ...common, publicUrl: new URL("https://ops.example/") }),
};

test.each<[keyof typeof servers, string, string, Headers]>([
  ["a token", "accepts", "GET", { host: "ops.example" }],
  ["a public URL", "accepts", "POST", { host: "ops.example", origin: "https://ops.example" }],
  ["a token", "accepts", "POST", { origin: "http://localhost" }],
  ["a token", "accepts", "POST", { origin: "https://localhost" }],
  ["a token", "refuses", "POST", { origin: "https://other.example" }],
  ["a token", "accepts", "POST", { origin: "https://other.example", "sec-fetch-site": "same-origin" }],
  ["a public URL", "refuses", "POST", { origin: "https://other.example", "sec-fetch-site": "same-origin" }],
  ["a token", "refuses", "GET", { "sec-fetch-site": "same-site" }],
  ["a token", "accepts", "GET", { "sec-fetch-site": "cross-site", "sec-fetch-mode": "navigate" }],
  ["a token", "refuses", "POST", { "sec-fetch-site": "cross-site", "sec-fetch-mode": "navigate" }],
])("a dashboard with %s %s the site of a %s with %j", (server, verdict, method, headers) => {
  const check = () => servers[server].refuseCrossSiteRequest(requestWith(headers, method));
  if (verdict === "accepts") expect(check).not.toThrow();
  else expect(check).toThrow(headers["origin"] ?? headers["host"] ?? "an unnamed one");
});

test("a dashboard accepts its token in Latin-1 and in UTF-8", () => {
  const isLetIn = (token: string) => servers["a token"].isAuthorized(requestWith({ authorization: `Bearer ${token}` }));
  expect(["sésame", Buffer.from("sésame").toString("latin1"), "sesame"].map(isLetIn)).toEqual([true, true, false]);
});
