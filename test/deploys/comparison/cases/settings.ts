/** Keys that Compose passes on to each container. */

import { type Case, journal, project, record, web } from "../case.ts";

/** Most values depend on `edition`, so a deploy that copies the old container differs too. */
const plain = (edition: number) => ({
  annotations: { edition: `${edition}` },
  attach: false,
  blkio_config: { weight: 100 * edition },
  cap_add: ["NET_ADMIN"],
  cap_drop: ["MKNOD"],
  cgroup: "host",
  cgroup_parent: `/\${DOCKER_CGROUP}/inner`,
  command: ["/server", `$$literal \${VERSION}`],
  cpu_period: 100_000,
  cpu_quota: 100_000 * edition,
  cpu_shares: 512 * edition,
  cpuset: "0",
  develop: { watch: [{ path: "./journal", action: "sync", target: "/watched" }] },
  device_cgroup_rules: ["c 1:3 mr"],
  devices: [`/dev/null:/dev/null${edition}`],
  dns: [`127.0.0.${edition}`],
  dns_opt: [`ndots:${edition}`],
  dns_search: ["search.test"],
  domainname: "shop.test",
  entrypoint: ["/bin/sh"],
  environment: { [`ONLY_${edition}`]: "yes", DOLLAR: "a$$b", LINES: "a\nb", EMPTY: "", UNSET: null },
  expose: [`900${edition}`],
  extra_hosts: [`other:127.0.0.${edition}`],
  group_add: [`${edition}`],
  healthcheck: { test: "cat /health", interval: "1s", retries: 30 + edition },
  hostname: `host-${edition}`,
  init: true,
  labels: { "serf.service": "@name:8000/health", [`only-${edition}`]: "a,b=c" },
  logging: { driver: "none" },
  mem_limit: `${64 * edition}m`,
  mem_reservation: "32m",
  mem_swappiness: edition,
  memswap_limit: "256m",
  oom_kill_disable: true,
  oom_score_adj: 900 + edition,
  pids_limit: 100 * edition,
  platform: "linux",
  restart: "unless-stopped",
  runtime: "runc",
  security_opt: ["no-new-privileges:true"],
  shm_size: `${edition}m`,
  stdin_open: true,
  sysctls: { "net.core.somaxconn": 100 * edition },
  tmpfs: [`/scratch${edition}`],
  tty: true,
  ulimits: { nofile: { soft: 500 + edition, hard: 1000 } },
  userns_mode: "host",
  working_dir: "/",
});

/** These exclude some of the keys above. */
const others = (edition: number) => ({
  command: ["sh", "-c", "trap exit TERM; httpd -f -p 8000 & wait"],
  cpus: edition / 2,
  labels: { "serf.service": "@name:8000/server" },
  read_only: true,
  user: `${edition}`,
  uts: "host",
});

export const settings = {
  settings: {
    title: "two labelled services get their edited settings",
    files: project({ web: web(plain(1)), second: web(others(1)) }),
    edits: project({ web: web(plain(2)), second: web(others(2)) }),
    shows: { "web HostConfig.PidsLimit": "200", "web $DOLLAR": "a$b", "second Config.User": "2" },
  },
  secrets: {
    title: "configs and secrets come from files, variables and the Compose file",
    files: {
      ...project(
        { web: web({ configs: ["file", "inline"], secrets: ["file", "variable"], volumes: ["/cache"] }) },
        {
          configs: { file: { file: "./text" }, inline: { content: `inline-\${VERSION},` } },
          secrets: { file: { file: "./text" }, variable: { environment: "TOKEN" } },
        },
      ),
      ".env": `VERSION=1\nTOKEN=token-\${VERSION}\n`,
      text: "old,",
    },
    edits: { text: "new," },
    probe: "docker compose exec -T web cat /file /inline /run/secrets/file /run/secrets/variable </dev/null",
    shows: { probe: "new,inline-2,new,token-2" },
  },
  "newer-keys": {
    title: "the service has hooks, a file of labels, a provider and Docker's socket",
    since: "2.38",
    files: {
      ...project({
        web: web({
          depends_on: ["db"],
          labels: {},
          label_file: "./labels",
          post_start: [{ command: record("started") }],
          pre_stop: [{ command: record("stopping") }],
          use_api_socket: true,
          volumes: [journal],
        }),
        db: { provider: { type: "@name" } },
      }),
      labels: "serf.service=@name:8000/health\n",
      provider: `#!/bin/sh\ncase "$*" in *" up"*) echo '{"type": "setenv", "message": "URL=db://shop"}' ;; esac`,
    },
    start: "install provider ~/bin/@name; docker compose up --detach",
    edits: { labels: "serf.service=@name:8000/health\nteam=blue\n" },
    shows: { "web label team": "blue", "web $DB_URL": "db://shop", "journal/started": "1\n2\n" },
  },
} satisfies Record<string, Case>;
