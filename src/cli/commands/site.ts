import { isServiceName } from "../../base/cluster/services.ts";
import { boolean, text } from "../../base/options/options.ts";
import { defineCommand, misused } from "../command.ts";
import { SetupError } from "../setup/progress.ts";
import { onThisMachine } from "../setup/real-server.ts";
import { beginAsRoot, type Setup } from "../setup/setup.ts";
import { addSite, type SiteFlags } from "../setup/site/add.ts";
import { allowCi } from "../setup/site/allow-ci.ts";
import { parseSite } from "../setup/site/site-spec.ts";
import { serveFileTask, taskSubcommand } from "../setup/site-folder/site-files.ts";

const options = {
  agreeTos: {
    type: boolean(),
    default: false,
    doc: "Accept the terms of Let's Encrypt. Only the machine's first certificate needs this.",
    flag: "agree-tos",
  },
  login: {
    type: text(),
    default: "",
    doc: "Log in to the image's registry as this user. The password comes from a prompt, or from standard input.",
    flag: "login",
    valueName: "user",
    refusesEmpty: true,
  },
  envPath: {
    type: text(),
    default: "",
    doc: "File with the application's variables and secrets, which becomes the site's .env.",
    flag: "env",
    suggests: "files",
    refusesEmpty: true,
  },
} as const;

const subcommands = {
  add: {
    usage: "add [options] NAME:PORT/PATH HOST IMAGE:VERSION",
    description: [
      "Get a certificate for HOST, and deploy the image behind HAProxy.",
      "PORT is the image's HTTP port, and PATH its health check. The first site of a machine must have the NAME web. Begin the names of further sites with site-, as in site-blog. With such a name, a deploy starts the site's new version before it stops the old one.",
      '"serf site add" exits with 0 only if the site answers by HTTPS. After a failure, repeat the command. Once the site exists, the command changes nothing: use "serf deploy" for new versions.',
    ],
    example: "site add -agree-tos -login ann web:8000/health shop.example ann/shop:1.0",
    options,
  },
  "allow-ci": {
    usage: "allow-ci NAME FILE|-",
    description: [
      "Let the SSH key in FILE deploy the site NAME. The key can do nothing else.",
      'After "serf site allow-ci", the CI job runs "ssh root@shop.example 1.1" to deploy version 1.1.',
    ],
    example: "site allow-ci web ci.pub",
    options: {},
  },
};

export const siteCommand = defineCommand({
  name: "site",
  usage: "SUBCOMMAND [options] [word ...]",
  synopsis: "Set up an HTTPS site in containers, and its CI key",
  description: [
    "Set up a site with Docker Compose, HAProxy and certbot, as root on a machine with the Debian package.",
    Object.values(subcommands)
      .map(({ usage, description }) => `${usage}: ${description[0]}`)
      .join("\n"),
    ...Object.values(subcommands).flatMap(({ description }) => description.slice(1)),
    "docs/reference/SETUP.md lists the files that these commands write.",
  ],
  example: subcommands.add.example,
  options,
  takesLateFlags: true,
  argument: Object.keys(subcommands),
  secondArgument: { "allow-ci": "services" },
  helpFor: (name) => Object.entries(subcommands).find(([known]) => known === name)?.[1],
  async run(invocation, terminal) {
    const [subcommand = "", ...words] = invocation.args;
    if (subcommand === taskSubcommand) return serveFileTask(terminal);
    if (subcommand === "add") return runSiteAdd(onThisMachine(invocation, terminal), words, invocation.options);
    if (subcommand === "allow-ci") return runAllowCi(onThisMachine(invocation, terminal), words);
    return misused("Give a subcommand: add or allow-ci.", invocation, terminal);
  },
});

export function runSiteAdd(setup: Setup, words: readonly string[], flags: SiteFlags): Promise<number> {
  return setup.progress.follow(async () => {
    const help = "Help: serf site add -h";
    if (words.length !== 3) throw new SetupError("give three arguments: NAME:PORT/PATH HOST IMAGE:VERSION", help);
    const site = parseSite(words[0]!, words[1]!, words[2]!);
    if ("problem" in site) throw new SetupError(site.problem, help);
    await addSite(await beginAsRoot(setup), site.value, flags);
  });
}

export function runAllowCi(setup: Setup, words: readonly string[]): Promise<number> {
  return setup.progress.follow(async () => {
    const service = words[0]?.toLowerCase() ?? "";
    if (words.length !== 2 || !isServiceName(service))
      throw new SetupError("give the site's name, and the file of the public key.", "Help: serf site allow-ci -h");
    await allowCi(await beginAsRoot(setup), service, words[1]!);
  });
}
