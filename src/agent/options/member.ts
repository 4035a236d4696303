/** Options for the member itself: its name, its tags and when it leaves. */

import { boolean, type OptionDeclarations, type OptionType, pairs, text } from "../../base/options/options.ts";
import { serfOptions } from "../../serf/options.ts";
import { textsOrObjects } from "./events.ts";
import { siteSettings } from "./sites.ts";

export const memberOptions = {
  nodeName: {
    type: nodeName(),
    default: "",
    doc: "Unique name of this node. It must not begin with a dash. Default: the host name.",
    flag: "node",
    valueName: "name",
    key: "node_name",
  },
  tags: {
    type: pairs(),
    default: {},
    doc: "Tag of this node, as key=value. All members see it. Repeatable. All tags together can have at most 512 bytes, encoded.",
    flag: "tag",
    key: "tags",
    reloads: true,
  },
  services: {
    type: serviceList(),
    default: [],
    doc: "Service of this node: `api:9000`, `api:9000/health` with an HTTP check, or a JSON object with name, port, check, url, id, address, weight and tags. Repeatable.",
    flag: "service",
    valueName: "name:port",
    key: "services",
    reloads: true,
  },
  sites: {
    type: siteSettings(),
    default: {},
    doc: 'Settings for the deploys of each site, which `serf site` writes. Example: `{"shop": {"folder": "/srv/shop", "start_first": true, "health_timeout": "5m"}}`. `start_first` overrides that of the handler. The optional `health_timeout` is the default of `-health-timeout`. Deploys compare the files in `folder` between members. A later file replaces the whole entry of the same name.',
    key: "sites",
    reloads: true,
  },
  tagsFile: {
    type: text(),
    default: "",
    doc: "File that keeps the tags set with `serf tags` across restarts. You cannot combine it with configured tags. If a container mounts this file without its directory, a power failure during a write can damage the file.",
    flag: "tags-file",
    suggests: "files",
    key: "tags_file",
  },
  role: {
    type: text(),
    default: "",
    doc: "Value of the tag `role`. Deprecated: use -tag role=x.",
    flag: "role",
    valueName: "role",
    key: "role",
    reloads: true,
  },
  validateNodeNames: {
    ...serfOptions.validateNodeNames,
    key: "validate_node_names",
  },
  disableNameResolution: {
    type: boolean(),
    default: false,
    doc: "Keep running when another node uses the same name. By default the members vote, and the losing node exits.",
    key: "disable_name_resolution",
  },
  disableCoordinates: {
    ...serfOptions.disableCoordinates,
    key: "disable_coordinates",
  },
  leaveOnTerminate: {
    type: boolean(),
    default: false,
    doc: "Leave the cluster gracefully on SIGTERM. Otherwise the members mark the node as failed.",
    key: "leave_on_terminate",
    reloads: true,
  },
  restartOnTerminate: {
    type: boolean(),
    default: false,
    doc: "Treat SIGTERM as a restart by a supervisor. The node then stays in pools and DNS, even with leave_on_terminate, and the exit code is 75. The systemd unit sets this option.",
    key: "restart_on_terminate",
  },
  skipLeaveOnInterrupt: {
    type: boolean(),
    default: false,
    doc: "Do not leave the cluster gracefully on SIGINT (Ctrl-C).",
    key: "skip_leave_on_interrupt",
    reloads: true,
  },
} as const satisfies OptionDeclarations;

/**
 * Rejects a name that looks like a flag. With `-node $EMPTY`, the next flag would become the name that all members see,
 * and that flag may contain a key.
 */
function nodeName(): OptionType<string> {
  const type = text(255);
  return {
    ...type,
    check: (value) =>
      typeof value === "string" && value.startsWith("-") ? { problem: 'must not begin with "-"' } : type.check(value),
  };
}

/** In an environment variable, commas separate the services unless one is a JSON object. */
function serviceList(): OptionType<readonly string[]> {
  return { ...textsOrObjects(), splitText: (given) => given.split(given.includes("{") ? "\n" : /[,\n]/) };
}
