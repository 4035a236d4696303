/** Options for configuration files, RPC, logs and metrics. */

import type { LogLevel } from "../../base/host.ts";
import { logLevels, parseLogLevel } from "../../base/log-level.ts";
import {
  boolean,
  choice,
  durationMs,
  mustBe,
  type OptionDeclarations,
  type OptionType,
  text,
  texts,
} from "../../base/options/options.ts";
import { orList } from "../../base/text/or-list.ts";
import { rpcAddressDefault } from "../../rpc/address.ts";
import { type SyslogFacility, syslogFacilities } from "../log/syslog-facility.ts";

export const operationOptions = {
  configPaths: {
    type: texts(),
    default: [],
    doc: "JSON file with options, or a directory whose .json files are read in alphabetical order. Repeatable. Later files override earlier ones.",
    flag: "config-file",
    valueName: "path",
    suggests: "files",
    flagAlias: "config-dir",
    variable: "SERF_CONFIG_FILE",
  },
  rpcAddress: {
    type: text(),
    default: rpcAddressDefault,
    doc: "Address of the RPC server, which the other commands connect to: host:port, or unix:///path for a socket that only the agent's user can open. Anyone who can connect can send events and stop the agent, so set rpc_auth if other machines can connect. The other commands also read SERF_RPC_ADDR.",
    flag: "rpc-addr",
    valueName: "address",
    key: "rpc_addr",
  },
  rpcAuthKey: {
    type: secret(),
    default: "",
    doc: "Key that RPC clients must send. By default they need no key. The other commands also read SERF_RPC_AUTH.",
    key: "rpc_auth",
    reloads: true,
  },
  rpcAuthTimeoutMs: {
    type: durationMs(100, 3_600_000),
    default: 10_000,
    doc: "Time limit for a client's handshake and authentication. After this time, the agent closes the connection. Only 64 connections can be unauthenticated at a time, so a longer timeout lets idle connections block other clients for longer.",
    key: "rpc_auth_timeout",
  },
  msgpackUseNewTimeFormat: {
    type: boolean(),
    default: false,
    doc: "Exists so that HashiCorp Serf's configuration files load. It has no effect, because RPC messages contain no times.",
    key: "msgpackusenewtimeformat",
  },
  logLevel: {
    type: logLevel(),
    default: "INFO",
    doc: "Lowest log level to print. `serf monitor` can show any level.",
    flag: "log-level",
    key: "log_level",
    reloads: true,
  },
  logFormat: {
    type: choice("text", "json"),
    default: "text",
    doc: "Log format: text, or json for one JSON object per line.",
    flag: "log-format",
    key: "log_format",
  },
  enableSyslog: {
    type: boolean(),
    default: false,
    doc: "Also send the log to syslog, under the name `serf`. -log-level also applies to syslog.",
    flag: "syslog",
    key: "enable_syslog",
  },
  syslogFacility: {
    type: syslogFacility(),
    default: "LOCAL0",
    doc: "Syslog facility, in upper or lower case.",
    key: "syslog_facility",
  },
  dataDir: {
    type: text(),
    default: "",
    doc: "Directory where the agent saves installed plugins, registered instances, maintenance, deployed versions, the records of runs, and the keys from `serf keys`. Each agent needs its own directory: a second agent with the same directory waits up to 20 seconds for the first agent to end, and otherwise exits.",
    flag: "data-dir",
    key: "data_dir",
    suggests: "folders",
  },
  pluginDir: {
    type: text(),
    default: "",
    doc: "Directory with a JSON file for each plugin. The default is `plugins` in the first -config-dir, or next to the first -config-file. If you set -data-dir but not this option, newly installed plugins are saved in the data directory, under `plugins`. Without any of these directories, the agent forgets its plugins when it ends.",
    flag: "plugin-dir",
    key: "plugin_dir",
    suggests: "folders",
  },
  pluginAccess: {
    type: choice("owner", "anyone", "files"),
    default: "owner",
    doc: "Which RPC clients count as the agent's owner, who gets keys and logs, starts runs and changes plugins. Such clients can run any command. owner: clients that use rpc_auth or the Unix socket, and local clients that run as root or as the agent's user. anyone: every client. files: like owner, but no client can change a plugin or register a command as a health check, so you must edit the files instead.",
    flag: "plugin-access",
    key: "plugin_access",
  },
  statsdAddress: {
    type: text(),
    default: "",
    doc: "Address (host:port) of a statsd server that gets the metrics over UDP.",
    key: "statsd_addr",
  },
  statsiteAddress: {
    type: text(),
    default: "",
    doc: "Address (host:port) of a statsite server that gets the metrics over TCP.",
    key: "statsite_addr",
  },
} as const satisfies OptionDeclarations;

function secret(): OptionType<string> {
  return { ...text(), isSecret: true };
}

function logLevel(): OptionType<LogLevel> {
  return {
    name: logLevels.join(" | ").toLowerCase(),
    check: (value) => {
      const level = typeof value === "string" ? parseLogLevel(value) : undefined;
      return level === undefined ? mustBe(orList(logLevels), JSON.stringify(value)) : { value: level };
    },
    readText: (given) => ({ value: given }),
  };
}

function syslogFacility(): OptionType<SyslogFacility> {
  const names = Object.keys(syslogFacilities);
  return {
    name: "syslog facility",
    range: names.join(" "),
    check: (value) => {
      const name = typeof value === "string" ? value.toUpperCase() : "";
      return Object.hasOwn(syslogFacilities, name)
        ? { value: name as SyslogFacility }
        : mustBe(orList(names), JSON.stringify(value));
    },
    readText: (given) => ({ value: given }),
  };
}
