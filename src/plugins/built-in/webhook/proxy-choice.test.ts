import { describe, expect, test } from "vitest";
import { chooseProxy } from "./proxy-choice.ts";

const proxy = "http://proxy.example:3128";
const choose = (url: string, environment: Record<string, string>) =>
  chooseProxy(new URL(url), environment)?.href.replace(/\/$/, "");

describe("the proxy of a request", () => {
  test.each([
    ["http://a.example/", {}, undefined],
    ["http://a.example/", { http_proxy: proxy }, proxy],
    ["http://a.example/", { HTTP_PROXY: proxy }, proxy],
    ["http://a.example/", { http_proxy: "proxy.example:3128", HTTP_PROXY: "http://other" }, proxy],
    ["http://a.example/", { https_proxy: proxy, HTTPS_PROXY: proxy }, undefined],
    ["https://a.example/", { HTTPS_PROXY: proxy }, proxy],
    ["https://a.example/", { http_proxy: proxy }, undefined],
    // In a CGI program, the client's header `Proxy` sets HTTP_PROXY.
    ["http://a.example/", { HTTP_PROXY: proxy, REQUEST_METHOD: "GET" }, undefined],
    ["http://a.example/", { http_proxy: proxy, REQUEST_METHOD: "GET" }, proxy],
    ["http://localhost:8080/", { http_proxy: proxy }, undefined],
    ["http://127.1.2.3/", { http_proxy: proxy }, undefined],
    ["http://[::1]/", { http_proxy: proxy }, undefined],
  ])("the proxy for %s with the environment %j is %s", (url, environment, expected) => {
    expect(choose(url, environment)).toBe(expected);
  });

  test.each([
    ["*", "http://a.example/", false],
    ["b.example, a.example", "http://a.example/", false],
    ["a.example", "http://www.A.example./", false],
    ["a.example", "http://aa.example/", true],
    [".a.example", "http://www.a.example/", false],
    ["*.a.example", "http://www.a.example/", false],
    ["a.example:8080", "http://a.example:8080/", false],
    ["a.example:8080", "http://a.example/", true],
    ["a.example:80", "http://a.example/", false],
    ["10.0.0.7", "http://10.0.0.7:81/", false],
    ["10.0.0.0/8", "http://10.1.2.3/", false],
    ["10.0.0.0/8", "http://11.1.2.3/", true],
    ["10.0.0.0/33,10.0.0.0/x,/,:,[", "http://10.1.2.3/", true],
    ["fd00::/8", "http://[fd12::1]/", false],
    ["[fd00::1]:80", "http://[fd00::1]/", false],
    ["fd00::1", "http://[fd00::2]/", true],
  ])("with no_proxy=%s, a request to %s uses the proxy: %s", (entries, url, isUsed) => {
    for (const name of ["no_proxy", "NO_PROXY"])
      expect(choose(url, { http_proxy: proxy, [name]: entries })).toBe(isUsed ? proxy : undefined);
  });

  test("an unsupported or invalid proxy URL is rejected without revealing its password", () => {
    expect(() => choose("http://a.example/", { http_proxy: "socks5://user:hush@proxy" })).toThrow(
      "proxies with socks5:// are not supported: use an http:// or https:// proxy",
    );
    expect(() => choose("http://a.example/", { http_proxy: "http://user:hush@:x" })).toThrow(/^[^:]*is not a URL$/);
  });
});
