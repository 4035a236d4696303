/** Where a deploy may end elsewhere than Compose. Each entry quotes the words of COMPOSE.md or TROUBLESHOOTING.md that list it. */

import type { Mode } from "./case.ts";
import type { CaseName } from "./cases/index.ts";

interface Listed {
  readonly cases: readonly CaseName[];
  /** By default, both modes. */
  readonly mode?: Mode;
  readonly guide: string;
}

interface Difference extends Listed {
  /** Matches the lines that the comparison reports. */
  readonly lines: RegExp;
  /** This version of Compose, and later ones, must not show the difference. */
  readonly before?: string;
}

interface Refusal extends Listed {
  readonly message: RegExp;
  /** A script that does what the message says. The deploy must then end where Compose does. */
  readonly remedy?: string;
}

const replacedByUp = (cases: readonly CaseName[], services: string): Difference => ({
  cases,
  before: "5",
  lines: new RegExp(`^up: (${services}) fate is "new"`),
  guide: "Compose before version 5 also replaces containers with `depends_on`",
});

export const differences: readonly Difference[] = [
  {
    cases: [
      "secrets",
      "volumes",
      "edited-volumes",
      "replicas",
      "stopped",
      "volumes-from",
      "default-files",
      "named-in-env",
      "file-flag",
      "name-flag",
      "linked-folder",
      "compatibility",
    ],
    mode: "first",
    lines: /^up: (web|backup) fate is "(new|kept \| new \| new)"/,
    guide: "those that took over a volume from an old container",
  },
  {
    cases: ["neighbours"],
    lines: /^deploy: db (fate is "kept"|Config.User is "1")/,
    guide: "does not pull, build or replace a running Compose service that is not versioned",
  },
  {
    cases: ["env-files"],
    lines: /^deploy: db (fate is "kept"|\$VERSION is "1"|\$BUILD is "build-1")/,
    guide: "`env_file: .env` alone does not make a Compose service versioned",
  },
  {
    cases: ["neighbours"],
    lines: /^deploy: admin (fate is "kept"|\$RELEASE is "1"|Config.Image is "\S+:1")/,
    guide: "keeps its version if its label `serf.service` is for a different service",
  },
  {
    cases: ["neighbours", "env-files"],
    lines: /^up: (db|admin) fate is "new"/,
    guide: "it can replace some containers: those that the deploy left running",
  },
  {
    cases: ["networks"],
    lines: /^deploy: proxy fate is "new", not "restarted"/,
    guide: "reloads, restarts or replaces proxies",
  },
  {
    cases: ["dependents"],
    before: "5",
    lines: /^deploy: ((proxy|monitor) fate is "restarted"|bystander fate is "kept"), not "new"/,
    guide: "does not pull, build or replace a running Compose service that is not versioned",
  },
  {
    cases: ["migrations"],
    before: "5",
    lines: /^deploy: prepare fate is "new"/,
    guide: "can recreate a migration's container",
  },
  // Links and shared namespaces or volumes imply depends_on.
  replacedByUp(
    ["volumes", "stopped", "build", "moved-tag", "backend", "edited-services", "neighbours", "tunnel", "env-files"],
    "web",
  ),
  replacedByUp(["volumes-from", "networks"], "web|backup|proxy"),
  replacedByUp(["migrations"], "web|worker|migrate|prepare"),
  replacedByUp(["jobs"], "web|worker|job"),
  { ...replacedByUp(["jobs"], "web"), lines: /^up: journal\/stopped is "1\\n2\\n"/ },
  replacedByUp(["sidecars"], "net|ipc|pid"),
];

/** The copy that is deployed in place shows that this remedy works. */
const inPlaceOnly = (cases: readonly CaseName[], cause: string, guide: string): Refusal => ({
  cases,
  mode: "first",
  message: new RegExp(`Error: .*${cause}.* out of start_first`),
  guide,
});

const lacksInEnv = (name: CaseName, line: string): Refusal => ({
  cases: [name],
  message: new RegExp(`Add ${line.replace("@name", "\\S+")} to \\S+/\\.env`),
  remedy: `echo ${line} >>.env`,
  guide: `Add ${line.split("=")[0]}=`,
});

export const refusals: readonly Refusal[] = [
  inPlaceOnly(["fixed"], "container_name", "a fixed host port, IP address"),
  inPlaceOnly(["fixed-mac"], "mac_address", "`mac_address`"),
  inPlaceOnly(["tunnel", "host-network"], "network_mode", "a shared `network_mode`"),
  inPlaceOnly(["pre-start"], "pre_start", "`pre_start`"),
  inPlaceOnly(["labelled-proxy"], "Move the label", "a proxy that has the label `serf.service`"),
  {
    cases: ["edited-network"],
    mode: "first",
    message: /network.*Run "docker compose up -d"/,
    remedy: "docker compose up -d",
    guide: "A deploy refuses that change if they would stop without a drain",
  },
  lacksInEnv("file-flag", "COMPOSE_FILE=compose.yaml:compose.prod.yaml"),
  lacksInEnv("no-override", "COMPOSE_FILE=compose.yaml"),
  lacksInEnv("name-flag", "COMPOSE_PROJECT_NAME=@name-live"),
  {
    cases: ["shell"],
    message: /other values for STAGE/,
    remedy: "echo STAGE=production >>.env",
    guide: "does not see the variables of your shell",
  },
  {
    cases: ["edited-volumes"],
    message: /has its data in.*would get the empty/,
    remedy: "docker compose run --rm --no-deps --entrypoint sh web -c exit </dev/null",
    guide: "a folder or volume that does not exist yet",
  },
  {
    cases: ["env-flag"],
    message: /prod\.env.*\/\.env/,
    remedy: "cp prod.env .env; ln -sf .env prod.env",
    guide: "was started with --env-file",
  },
  {
    cases: ["directory-flag"],
    message: /has its data in \S+\/live\/data/,
    remedy: 'sed -i "s#\\./data#$PWD/live/data#" compose.yaml',
    guide: "Write the full paths of mounted folders",
  },
];
