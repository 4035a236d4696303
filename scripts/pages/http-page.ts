/** docs/reference/HTTP.md, made from the declarations of the routes. */

import { limitsDefault } from "../../src/dashboard/http/limits.ts";
import type { HttpRoute } from "../../src/dashboard/http/route.ts";
import { routes } from "../../src/dashboard/routes/index.ts";
import { outputCharactersMax, runsAtOnceMax } from "../../src/dashboard/runs/served-runs.ts";

const address = "http://127.0.0.1:7380";
const lineLengthMax = 120;

/** The whole page. */
export function renderHttpPage(): string {
  const sections = [...new Set(routes.map(({ path }) => path))].filter(hasSection).map(renderPath);
  return `${[introduction, renderOverview(), access, proxy, renderLimits(), prometheus, ...sections].join("\n\n")}\n`;
}

const introduction = `<!-- \`npm run docs\` writes this page from src/dashboard/routes. -->
# HTTP API

The [dashboard](../plugins/dashboard.md) serves this API.

\`\`\`console
$ serf dashboard -rpc-addr=127.0.0.1:7373    # prints ${address}
$ curl ${address}/v1/members
\`\`\`

Answers are JSON. \`GET /v1/openapi.json\` has the schema and an example of each answer, and the types of the parameters. Requests that only change something
return status 204 and no body. Errors have the type \`application/problem+json\`, and their \`detail\` says what failed and
what to do next.`;

const access = `## Access

- Send the header \`Authorization: Bearer TOKEN\`. Unless you set a token, the dashboard [makes its own](../plugins/dashboard.md#access).
  The examples below leave the header out.
- [Security](../SECURITY.md#who-may-do-what) lists the routes that need no token.
- To listen on another address than loopback, set \`-token\`, \`-tls-cert\` and \`-tls-key\`.
- Requests from other web sites are refused. There is no CORS.
- With \`-read-only\`, all requests that change something or show keys are refused.`;

const proxy = `## Behind nginx

Start the dashboard with \`-public-url=https://ops.example.com/serf/\`, and add this to nginx's \`server\` block for HTTPS. To
serve the dashboard at the root of the site, write \`/\` in place of \`/serf/\`, both in the URL and in \`location\`.

\`\`\`nginx
location /serf/ {
    proxy_pass ${address};  # no final slash, or nginx decodes names
    proxy_set_header X-Forwarded-For $remote_addr;  # these clients are not local
    proxy_http_version 1.1;
    proxy_read_timeout 1h;
}
\`\`\``;

const prometheus = `## Prometheus

\`\`\`yaml
scrape_configs:
  - job_name: serf
    static_configs:
      - targets: ["127.0.0.1:7380"]
\`\`\`

One dashboard for each cluster is enough, because it reports all members. \`deploy/prometheus/serf.rules.yml\` has alert
rules, and \`deploy/grafana/serf.json\` is a dashboard to import. [Telemetry](TELEMETRY.md#outages) explains the metrics of outages.`;

function renderOverview(): string {
  const rows = routes.map(({ method, path, summary }) => {
    const request = `\`${method} ${path}\``;
    return `| ${hasSection(path) ? `[${request}](#${anchorOf(path)})` : request} | ${summary} |`;
  });
  return `| Request | Description |\n|---|---|\n${rows.join("\n")}`;
}

function renderLimits(): string {
  const rows: readonly (readonly [string, number, string])[] = [
    ["Bytes in a request body", limitsDefault.bodyBytesMax, "413"],
    ["Bytes in the headers of a request", limitsDefault.headerBytesMax, "431"],
    ["Requests per second to one route, of all clients together", limitsDefault.requestsPerSecond, "429"],
    ["Requests in one burst", limitsDefault.requestsAtOnceMax, "429"],
    ["Open streams", limitsDefault.streamsMax, "503"],
    ["Runs at the same time", runsAtOnceMax, "503"],
    ["Characters of output in one run", outputCharactersMax, "the end is kept"],
    ["Connections", limitsDefault.connectionsMax, "closed"],
  ];
  const lines = rows.map(([what, most, status]) => `| ${what} | ${most.toLocaleString("en-US")} | ${status} |`);
  return `## Limits\n\n| Limit | Value | Beyond it |\n|---|---|---|\n${lines.join("\n")}\n\nIf a client reads a stream too slowly, it loses the oldest events, and is told how many. The client is disconnected if it reads nothing for a\nminute.`;
}

/** False if the row in the overview says everything about the path. */
function hasSection(path: string): boolean {
  return routes.some(
    (route) =>
      route.path === path &&
      (route.description !== undefined || route.body !== undefined || Object.keys(route.query).length > 0),
  );
}

/** One section for all methods of a path. */
function renderPath(path: string): string {
  const ofPath = routes.filter((route) => route.path === path);
  const parameters = ofPath.flatMap(parameterNames);
  const examples = ofPath.filter(({ body }) => body !== undefined).map(renderRequest);
  return [
    `## ${path}`,
    ...ofPath.flatMap(renderText),
    ...(parameters.length === 0 ? [] : [fill(`Parameters: ${parameters.join(", ")}.`.split(" "))]),
    ...(examples.length === 0 ? [] : [`\`\`\`console\n${examples.join("\n")}\n\`\`\``]),
  ].join("\n\n");
}

/** Leaves out a switch that the description explains, as `name=true` or `name=false`. */
function parameterNames({ description = "", query }: HttpRoute): readonly string[] {
  return Object.keys(query)
    .filter((name) => !new RegExp(`\`${name}=(true|false)\``).test(description))
    .map((name) => `\`${name}\``);
}

/** The summary is in the overview. */
function renderText({ description, method }: HttpRoute): readonly string[] {
  return description === undefined ? [] : [fill(`\`${method}\`: ${description}`.split(" "))];
}

/** Shows how to send a body. The OpenAPI document has an example of each answer. */
function renderRequest({ bodyExample, method, path }: HttpRoute): string {
  const name =
    { "/v1/queries/{name}": "load", "/v1/runs/{name}": "backup", "/v1/deploys/{name}": "shop" }[path] ?? "deploy";
  const url = `${address}${path.replace("{name}", name)}`;
  const text = typeof bodyExample === "string" ? bodyExample : JSON.stringify(bodyExample);
  return `$ curl ${method === "POST" ? "" : `-X ${method} `}-d '${text}' ${url}`;
}

/** Joins the parts into lines of limited length. */
function fill(parts: readonly string[]): string {
  const lines: string[] = [];
  for (const part of parts) {
    const line = lines.at(-1);
    if (line !== undefined && line.length + part.length < lineLengthMax) lines[lines.length - 1] += ` ${part}`;
    else lines.push(part);
  }
  return lines.join("\n");
}

/** As GitHub makes it of a heading. */
function anchorOf(path: string): string {
  return path.toLowerCase().replace(/[^\w-]/g, "");
}
