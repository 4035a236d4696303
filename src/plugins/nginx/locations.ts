/**
 * The locations that pass requests to one pool.
 *
 * nginx repeats a failed GET or PUT on every server, even if a server has run it. Its only switch also ends the repeat
 * after a refused connection. So a request gets single attempts for as long as none has sent anything: the first in its
 * own location, and a few more in `@POOL:again`. These can all choose the same server, so `@POOL:retry` then tries all.
 */

import { forgeableHeaders, isForwarded } from "../balancer/site-options.ts";
import { type Directive, directivesIn } from "./config-text.ts";
import { type NginxOptions, type TemplatePool, timeoutDefaults } from "./options.ts";

export interface Surroundings {
  readonly instance: string;
  readonly options: NginxOptions;
  /** The operator's directives in the section `http`, which these blocks inherit. Empty for a child. */
  readonly inherited: readonly Directive[];
}

export interface Location {
  readonly match: string;
  readonly lines: readonly string[];
}

/** nginx refuses some combinations of these, so the plugin sets none if the operator has set one. */
const bufferSizes = [
  "proxy_buffer_size",
  "proxy_buffers",
  "proxy_busy_buffers_size",
  "proxy_temp_file_write_size",
  "proxy_max_temp_file_size",
];
/** Newer versions keep connections to servers, and a single attempt must not meet one that a server just closes. */
const singleAttempt = ["proxy_next_upstream off;", "proxy_set_header Connection close;"];
const withoutBody = "(GET|HEAD|DELETE|OPTIONS) ";
/** Fewer than 8,000 bytes fit nginx's buffer in memory. */
const withSmallBody = "\\S+ [0-7]?\\d{1,3}";

export class PoolLocations {
  private readonly pool: TemplatePool;
  private readonly scheme: string;
  private readonly around: Surroundings;
  private readonly ownLines: readonly string[];
  private readonly own: readonly Directive[];

  /** `scheme` is the variable with the scheme that trusted proxies name. */
  constructor(pool: TemplatePool, scheme: string, around: Surroundings) {
    this.pool = pool;
    this.scheme = scheme;
    this.around = around;
    this.ownLines = pool.directives.map((line) => line.trim().replace(/[^;}]$/, "$&;"));
    this.own = directivesIn(this.ownLines.join("\n"));
  }

  /** For a pool that is no site. */
  plain(): Location[] {
    return [{ match: "/", lines: this.entry(false) }, ...this.named(false)];
  }

  entryOfSite(match: string): Location {
    return { match, lines: this.entry(true) };
  }

  /** WebSockets have a location of their own, for a longer time limit. */
  named(isSite: boolean): Location[] {
    const upgrade = [
      "proxy_read_timeout 1h;",
      "proxy_set_header Upgrade websocket;",
      "proxy_set_header Connection upgrade;",
    ];
    return [{ match: `@${this.pool.name}`, lines: this.passing(upgrade, isSite) }, ...this.retries(isSite)];
  }

  private entry(isSite: boolean): string[] {
    const toWebSocket = [`error_page 418 = @${this.pool.name};`, "if ($http_upgrade ~* ^websocket$) { return 418; }"];
    const branches = [...toWebSocket, ...(this.triesOnce ? this.toRetry() : [])];
    // A location with error pages inherits none.
    const hasPages = !this.own.some(({ words }) => words[0] === "error_page");
    const pages = this.around.inherited.flatMap(({ text, words }) =>
      hasPages && words[0] === "error_page" ? text : [],
    );
    const attempt = this.triesOnce ? singleAttempt : ['proxy_set_header Connection "";'];
    return [...branches, ...pages, ...this.passing([...this.timeout("read"), ...attempt], isSite)];
  }

  /** Without buffering, a second location would send only the start of a body. So such a request goes there at once. */
  private toRetry(): string[] {
    const pages = this.onward("502 504", "419");
    const unless = (kinds: string) => [
      'set $serf_body "$request_method $content_length";',
      `if ($serf_body !~ "^(${kinds})$") { return 419; }`,
    ];
    if (this.isSet("proxy_request_buffering")) return [...pages, ...unless(withoutBody)];
    if (this.around.options.run === "service") return pages;
    return [...pages, ...unless(`${withoutBody}|${withSmallBody}`), "proxy_request_buffering on;"];
  }

  private onward(toAgain: string, toRetry: string): string[] {
    const { name } = this.pool;
    return [
      "recursive_error_pages on;",
      `error_page ${toAgain} = @${name}:again;`,
      `error_page ${toRetry} = @${name}:retry;`,
    ];
  }

  /** `break` keeps a `rewrite` of the operator from changing the path a second time. */
  private retries(isSite: boolean): Location[] {
    if (!this.triesOnce) return [];
    const again = [
      ...this.onward("502", "419 504"),
      'if ($upstream_bytes_sent !~ "^0( : 0){0,2}$") { return 419; }',
      "break;",
      ...this.passing([...this.timeout("read"), ...singleAttempt], isSite),
    ];
    const retry = [
      'set $serf_attempts "$upstream_status/$upstream_bytes_sent";',
      'if ($serf_attempts ~ "504/.*[1-9]") { return 504; }',
      'if ($serf_attempts ~ "/.*[1-9]") { return 502; }',
      "if ($upstream_addr) { break; }",
      ...this.passing([...this.timeout("read"), 'proxy_set_header Connection "";'], isSite),
    ];
    return Object.entries({ again, retry }).map(([name, lines]) => ({ match: `@${this.pool.name}:${name}`, lines }));
  }

  /** The default gives way to the operator's value in `http`. */
  private timeout(kind: keyof typeof timeoutDefaults): string[] {
    const { timeoutConnectMs, timeoutServerMs } = this.around.options;
    const [name, setMs] = [`proxy_${kind}_timeout`, kind === "read" ? timeoutServerMs : timeoutConnectMs];
    return setMs === undefined && this.isSet(name) ? [] : [`${name} ${setMs ?? timeoutDefaults[kind]}ms;`];
  }

  /** Returns the directives of a location that passes requests on. The operator's replace those of the plugin. */
  private passing(first: readonly string[], isSite: boolean): string[] {
    const lines = [
      ...first,
      `proxy_pass http://${this.pool.name};`,
      "proxy_http_version 1.1;",
      ...this.timeout("connect"),
      // A cache needs buffering.
      ...(this.isSet("proxy_buffering", "proxy_cache") ? [] : ["proxy_buffering off;"]),
      ...(this.isSet(...bufferSizes) ? [] : ["proxy_buffer_size 32k;", "proxy_buffers 8 16k;"]),
      "proxy_set_header Host $serf_host;",
      ...this.clientHeaders(isSite && isForwarded(this.pool)),
    ];
    // A location with headers inherits none.
    const taken = new Set(lines.map((line) => keyOf(directivesIn(line)[0]!)));
    for (const one of this.around.inherited)
      if (one.words[0] === "proxy_set_header" && !taken.has(keyOf(one))) lines.push(one.text);
    const replaced = new Set(this.own.map(keyOf));
    return [...lines.filter((line) => !replaced.has(keyOf(directivesIn(line)[0]!))), ...this.ownLines];
  }

  private clientHeaders(isForwarding: boolean): string[] {
    const { trustedProxies } = this.pool;
    const header = (name: string, value: string) => `proxy_set_header ${name} ${value};`;
    if (!isForwarding)
      return [header("X-Forwarded-Proto", "$scheme"), header("X-Forwarded-For", "$proxy_add_x_forwarded_for")];
    const trust = [
      ...trustedProxies.map((one) => `set_real_ip_from ${one};`),
      "real_ip_header X-Forwarded-For;",
      "real_ip_recursive on;",
    ];
    return [
      ...(trustedProxies.length > 0 ? trust : []),
      header("X-Forwarded-Proto", trustedProxies.length > 0 ? this.scheme : "$scheme"),
      header("X-Forwarded-For", "$remote_addr"),
      header("X-Real-IP", "$remote_addr"),
      ...forgeableHeaders.map((name) => header(name, '""')),
    ];
  }

  private get triesOnce(): boolean {
    return !this.isSet(
      "proxy_next_upstream",
      "proxy_next_upstream_tries",
      "proxy_next_upstream_timeout",
      "recursive_error_pages",
    );
  }

  /** Whether the operator has set one of these directives, for the pool or for all of `http`. */
  private isSet(...names: string[]): boolean {
    return [...this.own, ...this.around.inherited].some(({ words }) => names.includes(words[0]!));
  }
}

/** Equal for two directives of which a location can have only one. */
function keyOf({ words: [name = "", first = ""] }: Directive): string {
  return name === "proxy_set_header" || name === "set_real_ip_from" ? `${name} ${first.toLowerCase()}` : name;
}
