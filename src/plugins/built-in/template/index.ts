/** Keeps text files up to date from templates about the members. Other plugins can use it, see api.ts. */

import { isAbsolute } from "node:path";
import { formatEndpoint } from "../../../base/address.ts";
import { isServiceName } from "../../../base/cluster/services.ts";
import { messageOf, SerfError } from "../../../base/errors.ts";
import { records } from "../../../base/options/option-types.ts";
import { option, type ResolvedOptions, resolveOptions, text, texts } from "../../../base/options/options.ts";
import { allServersArgument, isEndpoint } from "../../../services/consumers/routes.ts";
import { listServices } from "../../../services/instances.ts";
import { availableServices, keepSilentOption, SilentMembers } from "../../../services/view/silent-members.ts";
import { formatRoutes, withReachability } from "../../balancer/routes.ts";
import { FileKeeper, type FileReport, fileProblem, type ManagedFile } from "../../files/file-keeper.ts";
import { fileOptions, paceOptions } from "../../files/file-options.ts";
import { fileRoutes } from "../../files/file-routes.ts";
import { readText } from "../../files/read-text.ts";
import { KnownMembers } from "../../members/known-members.ts";
import { definePlugin, type PluginContext } from "../../plugin.ts";
import { ownPortsMax, system } from "../../system.ts";
import type { OptionFlaw } from "../../text/option-flaws.ts";
import type { TemplateApi, TemplateFile, TemplateMembers, TemplateText } from "./api.ts";
import { type CompiledTemplate, compileTemplate } from "./engine.ts";
import { templateVariables } from "./variables.ts";

const templateFields = {
  source: option(
    text(4096),
    "",
    "File with the template: an absolute path. It is read again each time the output is written, and on SIGHUP.",
  ),
  text: option(text(), "", "The template itself, instead of `source`."),
  destination: option(text(4096), "", "File to write: an absolute path."),
  ...fileOptions,
} as const;

const options = {
  templates: option(
    records(templateFields),
    [],
    'The templates, each with `destination` and either `source` or `text`: `templates=\'[{"source": "/etc/app.hbs", "destination": "/etc/app.conf", "reload": "systemctl reload app"}]\'`.',
  ),
  env: option(
    texts(),
    [],
    "Environment variables of the agent that templates can use as `{{env.NAME}}`. All other variables are hidden, because they can contain secrets. With `env`, each template needs a `mode`.",
  ),
  keepSilent: keepSilentOption,
  ...paceOptions,
} as const;

type Options = ResolvedOptions<typeof options>;

export const plugin = definePlugin({
  name: "template",
  description: "Writes files from Handlebars templates each time the members change",
  options,
  actions: {
    render: {
      usage: "[FILE]",
      doc: "Prints the output of all templates without writing it. With FILE, prints only the output for that file. FILE is a destination or any template file.",
    },
    routes: { usage: "ADDRESS:PORT...", doc: "Shows which files are out of date and still list these servers." },
    reach: {
      usage: "ADDRESS:PORT...",
      doc: "Shows which files list these servers, and tests whether the servers accept a connection.",
    },
  },
  checkOptions: ({ templates }) => {
    const problem = templates.map(templateProblem).find((found) => found !== undefined);
    if (problem !== undefined) return problem;
    const twice = templates.find(({ destination }, at) => templates.findIndex(hasDestination(destination)) !== at);
    return twice && `two templates have the destination ${twice.destination}`;
  },
  findFlaws: findTemplatesWithoutMode,
  start: async (context) => {
    const known = await KnownMembers.load(context, context.options.startWaitMs);
    const templates = new Templates(context, known);
    await Promise.all(context.options.templates.map((file) => templates.add(file, context.instance)));
    const api = {
      render: (template) => templates.render(template),
      write: (file) => templates.write(file),
      add: (file, by) => templates.add(file, by),
      remove: (destination) => templates.remove(destination),
    } satisfies LocalTemplateApi;
    await templates.announceWithPorts();
    return {
      api,
      actions: {
        render: ([path = ""]) => templates.preview(path),
        routes: (words) => templates.findRoutes(words, true),
        reach: (words) => templates.findRoutes(words.includes(allServersArgument) ? [] : words, false),
      },
      stop: (ending) => templates.announceWithPorts().finally(() => known.stop(ending)),
    };
  },
});

/** The API without the thread boundary: functions may return their result directly or as a promise. */
type LocalTemplateApi = {
  readonly [K in keyof TemplateApi]: (
    ...args: Parameters<TemplateApi[K]>
  ) => ReturnType<TemplateApi[K]> | Promise<Awaited<ReturnType<TemplateApi[K]>>>;
};

/** The files that this plugin instance writes, from its own options or for other plugins. */
class Templates {
  private readonly context: PluginContext<Options>;
  private readonly known: KnownMembers;
  private readonly keeper: FileKeeper;
  private readonly silent: SilentMembers;
  /** The services that templates have selected with `where ... service=NAME`. */
  private readonly services = new Set<string>();
  private ports: readonly number[] | undefined;
  private readonly owners = new Map<string, string>();
  private readonly files = new Map<string, TemplateFile>();
  /** Parsed templates by their text. */
  private readonly compiled = new Map<string, CompiledTemplate>();

  constructor(context: PluginContext<Options>, known: KnownMembers) {
    this.context = context;
    this.known = known;
    this.silent = new SilentMembers(context, known, (member) =>
      availableServices(member).filter(([service]) => this.services.has(service)),
    );
    this.keeper = new FileKeeper(context, known, context.options, this.silent);
  }

  async render({
    source = "",
    text: given = "",
    name = "template",
    data,
    members,
  }: TemplateText & TemplateMembers): Promise<string> {
    const template = source === "" ? given : await readText(source);
    try {
      const chosen = members === undefined ? this.known : { list: () => members, self: () => this.known.self() };
      const use = (service: string) => void (isServiceName(service) && this.services.add(service));
      const hasPools = /\bservice\s*=/.test(template);
      if (hasPools || /\{\{[^{}]*\bservices\b/.test(template)) await this.known.readInstances();
      const render = () => {
        const failOpen = { members: hasPools ? this.silent.failOpenForServices() : [], use };
        return this.compile(template).render(templateVariables(chosen, this.context.options.env, data, failOpen));
      };
      const servicesBefore = this.services.size;
      // Also find the services in the template's text. Rendering can miss one: if all members of a group have failed,
      // its block is skipped, and the `where` inside never runs.
      for (const [, service] of template.matchAll(/\{\{[^{}]*\bservice=["']([\w-]+)/g)) use(service!.toLowerCase());
      const text = render();
      if (this.services.size === servicesBefore) return text;
      this.announce();
      await this.silent.waitForTests();
      return render();
    } catch (error) {
      throw new Error(`${source || name}: ${messageOf(error)}`, { cause: error });
    }
  }

  async write(file: TemplateFile): Promise<FileReport> {
    return this.keeper.write(this.toManagedFile(checkTemplateFile(file)));
  }

  async add(file: TemplateFile, by: string): Promise<FileReport> {
    const given = checkTemplateFile(file);
    const owner = this.owners.get(given.destination);
    if (owner !== undefined && owner !== by)
      throw new SerfError("PLUGIN_IN_USE", `${given.destination} is written for ${owner} already`);
    this.owners.set(given.destination, by);
    this.files.set(given.destination, given);
    return this.keeper.add(this.toManagedFile(given));
  }

  remove(destination: string): void {
    this.owners.delete(destination);
    this.files.delete(destination);
    this.keeper.remove(destination);
  }

  /**
   * Renders without writing. An empty path selects all templates. A destination or source path selects that template.
   * Any other path is rendered as a template file.
   */
  async preview(path: string): Promise<string> {
    const files = [...this.files.values()];
    const chosen = path === "" ? files : files.filter((file) => file.destination === path || file.source === path);
    if (chosen.length > 0) return this.keeper.preview(chosen.map(({ destination }) => destination));
    if (path === "") return "There are no templates; a file can be tried by: serf plugin template render FILE";
    if (!isAbsolute(path))
      throw new SerfError("INVALID_OPTION", `${path} is no absolute path: the agent may be in another directory`);
    return this.render({ source: path });
  }

  /**
   * Announces this plugin as a balancer if its own templates select services. The programs that read its files keep
   * sending requests to those servers while the agent is down, so deploys must know of them. A plugin that only calls
   * `render`, such as `haproxy`, makes its own announcement.
   */
  private announce(): void {
    const { context, ports, services } = this;
    const hasServers = context.options.templates.length > 0 && services.size > 0;
    context.pools.announce(hasServers ? { frontend: "", services: [...services].sort(), ports } : undefined);
  }

  /**
   * Announces the balancer with the ports on which the files' programs may listen. While this plugin does not run, the
   * agent tests these ports to see whether a program still uses the files.
   */
  async announceWithPorts(): Promise<void> {
    this.ports = (await this.keeper.readOwnPorts()).slice(0, ownPortsMax);
    this.announce();
  }

  async findRoutes(words: readonly string[], isDrain: boolean) {
    const endpoints = words.filter(isEndpoint);
    // If a template cannot be rendered, guess its output: the serving instances of the services that templates select.
    const guess = () =>
      listServices(this.known.list())
        .filter(({ service, serving }) => serving && this.services.has(service))
        .map(formatEndpoint)
        .join();
    const contents = endpoints.length > 0 ? await this.keeper.readContents(guess) : [];
    const found = contents.flatMap((file) => fileRoutes(file, endpoints, isDrain));
    const files = isDrain ? found : await withReachability(found, this.context);
    const problem = this.keeper.problem || "another program reads its files";
    const isStopped = files.length > 0 && files.every(({ pool }) => this.keeper.switchedOff.has(pool));
    return formatRoutes({ state: "blind", problem, routes: [], files, ...(isStopped && { isStopped }) });
  }

  private toManagedFile(file: TemplateFile): ManagedFile {
    return { ...file, mayWriteInPlace: true, render: () => this.render(file) };
  }

  private compile(text: string): CompiledTemplate {
    let template = this.compiled.get(text);
    if (template === undefined) {
      template = compileTemplate(text);
      if (this.compiled.size >= compiledMax) this.compiled.clear();
      this.compiled.set(text, template);
    }
    return template;
  }
}

/** The maximum number of cached templates. */
const compiledMax = 64;

function templateProblem({ source, text: given, ...file }: ResolvedOptions<typeof templateFields>): string | undefined {
  const problem = fileProblem(file);
  if (problem !== undefined) return problem;
  if ((source === "") === (given === "")) return `${file.destination}: give either source or text`;
  if (source !== "" && !isAbsolute(source))
    return `${file.destination}: source must be an absolute path, is ${JSON.stringify(source)}`;
  try {
    // Only check `text`. A source file may be corrected later, so its errors are reported when it is used.
    compileTemplate(given);
    return undefined;
  } catch (error) {
    return `${file.destination}: ${messageOf(error)}`;
  }
}

/** A new file is readable by all users. Only the operator knows which users must read a file with secrets. */
function findTemplatesWithoutMode({ env, templates }: Options): OptionFlaw[] {
  if (env.length === 0 || !system.isUnix) return [];
  return templates
    .filter(({ mode }) => mode === "")
    .map(({ destination, source, text: given }) => ({
      sentence: `${destination} needs a mode, because its template can write the variables of env. Add "mode": "0640", or "0644" if every user may read the file`,
      settings: env.map((variable) => JSON.stringify([destination, source, given, variable])),
    }));
}

/** Checks a file that another plugin has passed. */
function checkTemplateFile({ data, ...given }: TemplateFile): TemplateFile {
  const file = resolveOptions(templateFields, given);
  const problem = templateProblem(file);
  if (problem !== undefined) throw new SerfError("PLUGIN_INVALID", problem);
  return data === undefined ? file : { ...file, data };
}

function hasDestination(wanted: string): (file: { readonly destination: string }) => boolean {
  return ({ destination }) => destination === wanted;
}
