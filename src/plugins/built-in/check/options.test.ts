import { expect, test } from "vitest";
import { createPluginBench } from "../../runtime/bench.ts";
import { plugin } from "./index.ts";

const http = "http://127.0.0.1:8080/health";

test.each([
  [{}, 'checks: give at least one, such as [{"http": "http://127.0.0.1:8080/health"}]'],
  [{ checks: [{ name: "web" }] }, "checks, entry 1: give exactly one of http, tcp, command and tls"],
  [
    { checks: [{ http }, { http, tcp: "80" }] },
    "entry 2: give exactly one of http, tcp, command and tls, not http and tcp",
  ],
  [{ checks: [{ http: "127.0.0.1:8080" }] }, "http must be a URL that begins with http:// or https://"],
  [{ checks: [{ http: "http://me:pass@127.0.0.1/" }] }, "Use headers: Authorization"],
  [{ checks: [{ http, status: "2xx" }] }, 'status must be codes and ranges such as "200,300-399", is "2xx"'],
  [{ checks: [{ http, ca: "ca.pem" }] }, 'ca must be an absolute path, is "ca.pem"'],
  [{ checks: [{ http, host: "a\nb" }] }, "host or headers contain characters"],
  [{ checks: [{ tcp: "web:0" }] }, 'tcp must be a port or host:port, is "web:0"'],
  [{ checks: [{ tls: "https://a" }] }, 'tls must be a port or host:port, is "https://a"'],
  [{ checks: [{ tcp: "80", body: "ok" }] }, "body is for http, not for tcp"],
  [{ checks: [{ command: "true", warn_days: 3 }] }, "warn_days is for tls, not for command"],
  [{ checks: [{ http, tag: "role=" }] }, 'tag must be NAME or NAME=VALUE, is "role="'],
  [
    {
      checks: [
        { http, tag: "role=web" },
        { tcp: "80", tag: "role=db" },
      ],
    },
    '"role=web" and "role=db" set the same tag',
  ],
])("the check plugin rejects the options %j", (fileOptions, problem) => {
  expect(() => createPluginBench(plugin, { fileOptions })).toThrow(problem);
});
