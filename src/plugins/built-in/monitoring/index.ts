/** Writes the members as targets for Prometheus and as hosts for Nagios. */

import { records } from "../../../base/options/option-types.ts";
import { integer, option, type ResolvedOptions, text, texts } from "../../../base/options/options.ts";
import { listAnnouncedInstances } from "../../../services/instances.ts";
import { labelName } from "../../../services/prometheus-labels.ts";
import { FileKeeper, fileProblem } from "../../files/file-keeper.ts";
import { fileOptions, paceOptions } from "../../files/file-options.ts";
import { previewAction } from "../../files/file-preview.ts";
import { OmissionWarnings } from "../../files/omission-warnings.ts";
import { KnownMembers } from "../../members/known-members.ts";
import { compileMemberChoice, serviceOption, statusOption, tagOption } from "../../members/member-choice.ts";
import { oncePerMachine } from "../../members/once-per-machine.ts";
import { definePlugin, type PluginContext, type PluginMember } from "../../plugin.ts";
import { findIgnored } from "../../text/ignored-options.ts";
import type { OptionFlaw } from "../../text/option-flaws.ts";
import { nagiosFile } from "./nagios.ts";
import { prometheusFile } from "./prometheus.ts";
import { withTagsOf } from "./targets.ts";

const serviceFields = {
  description: option(text(200), "", 'Name of the service in Nagios: "HTTP".'),
  checkCommand: option(text(2000), "", 'Nagios command with its arguments: "check_http!-p 8080".'),
  service: serviceOption(
    "Name of a serf-ts service. Nagios checks each of its instances, and `check_command` can use `$_SERVICESERF_ADDRESS$` and `$_SERVICESERF_PORT$`.",
  ),
  tag: tagOption,
  use: option(text(200), "generic-service", "Nagios template for the service."),
} as const;

const options = {
  prometheusFile: option(
    text(4096),
    "",
    "File with targets for `file_sd_configs` of Prometheus: an absolute path that ends in .json. Prometheus needs no reload.",
  ),
  nagiosFile: option(
    text(4096),
    "",
    "File with hosts for Nagios: an absolute path, in a `cfg_dir` or named as a `cfg_file`.",
  ),
  service: serviceOption(
    "Use only the members that have this service, whether it is up or down. Each instance is a target. `port` and `port_tag` are ignored.",
  ),
  port: option(integer(1, 65_535), 9100, "Port of the metrics, unless a member's tag gives one (see `port_tag`)."),
  portTag: option(
    text(128),
    "",
    'Tag with the port of a member, or several ports: "9100,9187". If the value is not a valid port or list of ports, the member is skipped.',
  ),
  groupTag: option(
    text(128),
    "role",
    "Tag by which members are grouped. Each value of the tag becomes a host group in Nagios.",
  ),
  labelTags: option(
    texts(),
    ["role"],
    "Tags that become labels of all metrics in Prometheus, and variables of hosts in Nagios (`$_HOSTSERF_ROLE$`).",
  ),
  tag: tagOption,
  status: statusOption("alive,leaving,failed"),
  nagiosUse: option(text(200), "generic-host", "Nagios template for hosts."),
  nagiosGroupPrefix: option(
    text(100),
    "serf-",
    "Prefix for the names of host groups, so that they do not clash with your own groups.",
  ),
  nagiosServices: option(
    records(serviceFields),
    [],
    'Services of the hosts in Nagios: `nagios_services=\'[{"description": "HTTP", "check_command": "check_http", "tag": "role=web"}]\'`.',
  ),
  nagiosCheck: { ...fileOptions.check, doc: `For the Nagios file. ${fileOptions.check.doc}` },
  nagiosReload: {
    ...fileOptions.reload,
    doc: 'Shell command that runs after the Nagios file has changed: "systemctl reload nagios4". If it fails, it runs again after ten seconds.',
  },
  owner: fileOptions.owner,
  mode: fileOptions.mode,
  ...paceOptions,
} as const;

type Options = ResolvedOptions<typeof options>;

export const plugin = definePlugin({
  name: "monitoring",
  description: "Writes the members as targets for Prometheus and hosts for Nagios",
  options,
  actions: { render: previewAction },
  checkOptions,
  findFlaws: findIgnoredOfMonitoring,
  start: async (context) => {
    const known = await KnownMembers.load(context, context.options.startWaitMs);
    const { options } = context;
    if ([options, ...options.nagiosServices].some(({ service }) => service !== "")) await known.readInstances();
    const keeper = new FileKeeper(context, known, context.options);
    const listing = new TargetRenderer(context, known);
    const common = { owner: options.owner, mode: options.mode, mayWriteInPlace: true };
    if (options.prometheusFile !== "")
      await keeper.add({ destination: options.prometheusFile, ...common, render: () => listing.forPrometheus() });
    if (options.nagiosFile !== "") {
      const check = options.nagiosCheck;
      const reload = options.nagiosReload;
      const render = (): string => listing.forNagios();
      await keeper.add({ destination: options.nagiosFile, ...common, check, reload, render });
    }
    return { actions: { render: () => keeper.preview() }, stop: (ending) => known.stop(ending) };
  },
});

class TargetRenderer {
  private readonly context: PluginContext<Options>;
  private readonly known: KnownMembers;
  private readonly isSelected: ReturnType<typeof compileMemberChoice>;
  private readonly prometheusWarnings: OmissionWarnings;
  private readonly nagiosWarnings: OmissionWarnings;

  constructor(context: PluginContext<Options>, known: KnownMembers) {
    this.context = context;
    this.known = known;
    this.isSelected = compileMemberChoice(context.options);
    this.prometheusWarnings = new OmissionWarnings(context.logger);
    this.nagiosWarnings = new OmissionWarnings(context.logger);
  }

  forPrometheus(): string {
    const { content, refused } = prometheusFile(this.members(this.context.options.portTag), this.context.options);
    this.prometheusWarnings.update(refused);
    return content;
  }

  forNagios(): string {
    const { groupTag, labelTags, nagiosUse, nagiosGroupPrefix, nagiosServices } = this.context.options;
    const rules = {
      groupTag,
      labelTags,
      hostUse: nagiosUse,
      groupPrefix: nagiosGroupPrefix,
      services: nagiosServices,
    };
    const { content, refused } = nagiosFile(this.members(), rules);
    this.nagiosWarnings.update(refused);
    return content;
  }

  private members(portTag?: string): readonly PluginMember[] {
    const { service } = this.context.options;
    if (service === "") return oncePerMachine(this.known.list().filter(this.isSelected), portTag);
    return this.known.list().flatMap((member) => {
      const instances = listAnnouncedInstances(member).filter(
        (one) => one.service !== service || this.isSelected(withTagsOf(one, member)),
      );
      return instances.some((one) => one.service === service) ? { ...member, instances } : [];
    });
  }
}

function checkOptions(given: Options): string | undefined {
  const files = [given.prometheusFile, given.nagiosFile].filter((path) => path !== "");
  if (files.length === 0) return "set prometheus_file, nagios_file or both: there is nothing to write otherwise";
  if (files[0] === files[1]) return "prometheus_file and nagios_file are the same file";
  const problem = files
    .map((destination) => fileProblem({ destination, owner: given.owner, mode: given.mode }))
    .find((found) => found !== undefined);
  if (problem !== undefined) return problem;
  if (given.prometheusFile !== "" && !given.prometheusFile.endsWith(".json"))
    return `prometheus_file must end in .json, or Prometheus does not read it: ${given.prometheusFile}`;
  const reserved = given.labelTags.find((tag) => labelName(tag).startsWith("__"));
  if (reserved !== undefined)
    return `label_tags: labels that begin with "__", such as ${reserved}, are those of Prometheus`;
  return nagiosProblem(given);
}

function findIgnoredOfMonitoring(given: Options): OptionFlaw[] {
  const forNagios = ["nagiosUse", "nagiosGroupPrefix", "nagiosServices", "nagiosCheck", "nagiosReload"] as const;
  const hasTargets = given.prometheusFile !== "";
  return findIgnored(options, given, [
    { applies: given.nagiosFile === "", names: forNagios, when: "without nagios_file" },
    { applies: !hasTargets, names: ["port", "portTag"], when: "without prometheus_file" },
    { applies: hasTargets && given.service !== "", names: ["port", "portTag"], when: "with service" },
  ]);
}

/** Checks the options for Nagios. Each value must fit into one line of the Nagios file. */
function nagiosProblem({ nagiosServices, nagiosUse, nagiosGroupPrefix }: Options): string | undefined {
  for (const { description, checkCommand, use } of nagiosServices) {
    if (description.trim() === "" || checkCommand.trim() === "")
      return "each entry of nagios_services needs description and check_command";
    if (/^null$|[`~!$%^&*|'"<>?,()=;\p{Cc}]/u.test(description.trim()))
      return `nagios_services: Nagios does not allow the description ${JSON.stringify(description)}`;
    if (/[^\w.,-]/.test(use)) return `nagios_services: use is no name of a template: ${JSON.stringify(use)}`;
    if (/\p{Cc}/u.test(checkCommand)) return `nagios_services: ${description} has a control character`;
  }
  if (/[^\w.,-]/.test(nagiosUse)) return `nagios_use is no name of a template: ${JSON.stringify(nagiosUse)}`;
  if (/[^\w.:-]/.test(nagiosGroupPrefix))
    return `nagios_group_prefix may have letters, digits and . _ : -, and is ${JSON.stringify(nagiosGroupPrefix)}`;
  return undefined;
}
