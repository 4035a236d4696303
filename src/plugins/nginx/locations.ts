/**
 * The locations that pass requests to one pool.
 *
 * nginx repeats a failed GET or PUT on every server, even if a server has run it. Its only switch also ends the repeat
 * after a refused connection. So a request gets single attempts for as long as none has sent anything: the first in its
 * own location, and a few more in `@POOL:again`. These can all choose the same server, so `@POOL:retry` then tries all.
 *
 * Error pages link this chain, and they disturb many directives. So a pool has the chain only if all directives of the
 * operator are known to be neutral. Any other pool has nginx's own retry.
 */

import { forgeableHeaders, isForwarded } from "../balancer/site-options.ts";
import { type Directive, directivesIn, outerDirectivesIn, timeMsOf } from "./config-text.ts";
import { isNeutral } from "./neutral-directives.ts";
import { type NginxOptions, type TemplatePool, timeoutDefaults } from "./options.ts";

export interface Surroundings {
  readonly instance: string;
  readonly options: NginxOptions;
  /** The operator's directives in the section `http`, which these blocks inherit. Empty for a child. */
  readonly inherited: readonly Directive[];
  /** Whether nginx knows `keepalive_min_timeout`, and the operator's template leaves that to the plugin. */
  readonly maySetKeepAlive?: boolean;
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
/** These have no effect without buffering. */
const needBuffering = ["proxy_cache", "proxy_store", "limit_rate", "proxy_limit_rate"];
const retryRules = ["proxy_next_upstream", "proxy_next_upstream_tries", "proxy_next_upstream_timeout"];
const defaultsMs = { ...timeoutDefaults, send: 60_000 };
/**
 * nginx itself passes over a silent server, because only then it is sure to choose another.
 * Newer versions keep connections to servers, and a single attempt must not meet one that a server just closes.
 */
const singleAttempt = ["proxy_next_upstream timeout;", "proxy_set_header Connection close;"];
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
    this.ownLines = pool.directives.map((line) => line.trim().replace(/[^;{}]$/, "$&;"));
    this.own = outerDirectivesIn(this.ownLines.join("\n"));
  }

  /** For a pool that is no site. */
  plain(): Location[] {
    return [{ match: "/", lines: this.entry(false, this.ownLines) }, ...this.named(false)];
  }

  entryOfSite(match: string): Location {
    // An exact location cannot have others in it.
    const own = match.startsWith("=") ? this.ownWithout("location") : this.ownLines;
    return { match, lines: this.entry(true, own) };
  }

  /** WebSockets have a location of their own, for a longer time limit. */
  named(isSite: boolean): Location[] {
    const upgrade = [
      "proxy_read_timeout 1h;",
      "proxy_set_header Upgrade websocket;",
      "proxy_set_header Connection upgrade;",
    ];
    const lines = this.passing([...upgrade, ...this.timeout("connect")], isSite, this.ownForNamed());
    return [{ match: `@${this.pool.name}`, lines }, ...this.retries(isSite)];
  }

  /** A named location takes no directive that depends on its path. `rewrite` does the work of a path in `proxy_pass`. */
  private ownForNamed(): string[] {
    const target = this.own.find(({ words }) => words[0] === "proxy_pass")?.words[1] ?? "";
    const [, server, path] = /^(https?:\/\/(?!unix:)[^/$]+)(\/[^$]*)$/.exec(target) ?? [];
    if (path === undefined) return this.ownWithout("location", "alias");
    const prefix = this.pool.path.replace(/\/$/, "");
    return [
      ...this.ownWithout("location", "alias", "proxy_pass"),
      `rewrite "^\\Q${prefix}\\E/?(.*)" "${path}$1" break;`,
      `proxy_pass ${server};`,
    ];
  }

  private entry(isSite: boolean, own: readonly string[]): string[] {
    // Within `if`, this error page neither hides the operator's pages nor catches an application's status.
    const toWebSocket = `if ($http_upgrade ~* ^websocket$) { error_page 418 = @${this.pool.name}; return 418; }`;
    if (!this.hasChain) return [toWebSocket, ...this.passing(this.tryAll(), isSite, own)];
    return [toWebSocket, ...this.toRetry(), ...this.passing(this.tryOnce(this.timeout("connect")), isSite, own)];
  }

  private tryOnce(connectLimit: readonly string[]): string[] {
    const retryLimit = `proxy_next_upstream_timeout ${this.slowPageMs}ms;`;
    return [...connectLimit, ...this.timeout("read"), retryLimit, ...singleAttempt];
  }

  /** nginx's own retry ends before a slow page fails, unless it needs more time to pass over a dead machine. */
  private tryAll(): string[] {
    const retryMs = this.connectEndsFirst ? this.slowPageMs : 2 * this.limitMs("connect");
    const retryLimit = this.isSet(...retryRules) ? [] : [`proxy_next_upstream_timeout ${retryMs}ms;`];
    return [...this.timeout("connect"), ...this.timeout("read"), ...retryLimit, 'proxy_set_header Connection "";'];
  }

  /** Without buffering, a second location would send only the start of a body. So such a request goes there at once. */
  private toRetry(): string[] {
    const pages = this.onward(this.connectEndsFirst ? "502" : "502 504", "419");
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
    if (!this.hasChain) return [];
    // These attempts can meet a dead machine for which the request has already waited.
    const briefly = `proxy_connect_timeout ${Math.min(Math.ceil(this.limitMs("connect") / 5), 1_000)}ms;`;
    const again = [
      ...this.onward("502", "419 504"),
      'if ($upstream_bytes_sent !~ "^[0, ]+(:[0, ]+){0,2}$") { return 419; }',
      "break;",
      ...this.passing(this.tryOnce([briefly]), isSite, this.ownWithout("proxy_connect_timeout")),
    ];
    const retry = [
      'set $serf_attempts "$upstream_status/$upstream_bytes_sent";',
      'if ($serf_attempts ~ "504/.*[1-9]") { return 504; }',
      'if ($serf_attempts ~ "/.*[1-9]") { return 502; }',
      "if ($upstream_addr) { break; }",
      ...this.passing(this.tryAll(), isSite, this.ownLines),
    ];
    return Object.entries({ again, retry }).map(([name, lines]) => ({ match: `@${this.pool.name}:${name}`, lines }));
  }

  /** Returns the line for a time limit, unless the location inherits that value. */
  private timeout(kind: keyof typeof timeoutDefaults): string[] {
    const limitMs = this.limitMs(kind);
    return limitMs === limitIn(this.around.inherited, kind) ? [] : [`proxy_${kind}_timeout ${limitMs}ms;`];
  }

  private limitMs(kind: keyof typeof defaultsMs): number {
    const { inherited, options } = this.around;
    const optionsMs = { connect: options.timeoutConnectMs, read: options.timeoutServerMs, send: undefined };
    return limitIn(this.own, kind) ?? optionsMs[kind] ?? limitIn(inherited, kind) ?? defaultsMs[kind];
  }

  /** The least time after which a request times out that a server has received. */
  private get slowPageMs(): number {
    return Math.min(this.limitMs("read"), this.limitMs("send"));
  }

  /** Only then the time that has passed distinguishes a dead machine from a slow page. */
  private get connectEndsFirst(): boolean {
    return this.limitMs("connect") < this.slowPageMs;
  }

  /** Returns the directives of a location that passes requests on. The operator's replace those of the plugin. */
  private passing(first: readonly string[], isSite: boolean, own: readonly string[]): string[] {
    const lines = [
      ...first,
      `proxy_pass http://${this.pool.name};`,
      "proxy_http_version 1.1;",
      ...(this.streams ? ["proxy_buffering off;"] : []),
      ...(this.isSet(...bufferSizes) ? [] : ["proxy_buffer_size 32k;", "proxy_buffers 8 16k;"]),
      "proxy_set_header Host $serf_host;",
      ...this.clientHeaders(isSite && isForwarded(this.pool)),
    ];
    // A location with headers inherits none.
    const taken = new Set(lines.map((line) => keyOf(directivesIn(line)[0]!)));
    for (const one of this.around.inherited)
      if (one.words[0] === "proxy_set_header" && !taken.has(keyOf(one))) lines.push(one.text);
    const replaced = new Set(outerDirectivesIn(own.join("\n")).map(keyOf));
    return [...lines.filter((line) => !replaced.has(keyOf(directivesIn(line)[0]!))), ...own];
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

  private get hasChain(): boolean {
    return [...this.own, ...this.around.inherited].every(isNeutral);
  }

  private ownWithout(...names: string[]): string[] {
    return this.own.flatMap(({ text, words }) => (names.includes(words[0]!) ? [] : text));
  }

  /** A nested location inherits the pool's buffering, so its needs count too. */
  private get streams(): boolean {
    const all = [...directivesIn(this.ownLines.join("\n")), ...this.around.inherited];
    return !this.isSet("proxy_buffering") && !all.some(({ words }) => needBuffering.includes(words[0]!));
  }

  /** Whether the operator has set one of these directives, for the pool or for all of `http`. */
  private isSet(...names: string[]): boolean {
    return [...this.own, ...this.around.inherited].some(({ words }) => names.includes(words[0]!));
  }
}

function limitIn(directives: readonly Directive[], kind: keyof typeof defaultsMs): number | undefined {
  const time = directives.find(({ words }) => words[0] === `proxy_${kind}_timeout`)?.words[1];
  return time === undefined ? undefined : timeMsOf(time);
}

/** Equal for two directives of which a location can have only one. */
function keyOf({ words: [name = "", first = ""] }: Directive): string {
  return name === "proxy_set_header" || name === "set_real_ip_from" ? `${name} ${first.toLowerCase()}` : name;
}
