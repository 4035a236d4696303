/** Every key of a service in the Compose specification, and every way to choose what runs: its case, or why it has none. */

import type { CaseName } from "./cases/index.ts";

/** By case, words that its files or commands must contain. */
type Covered = Partial<Record<CaseName, string>>;

export const serviceKeys: Covered = {
  settings: `annotations attach blkio_config cap_add cap_drop cgroup cgroup_parent command cpu_period cpu_quota cpu_shares
    cpus cpuset develop device_cgroup_rules devices dns dns_opt dns_search domainname entrypoint environment expose
    extra_hosts group_add healthcheck hostname init labels logging mem_limit mem_reservation mem_swappiness memswap_limit
    oom_kill_disable oom_score_adj pids_limit platform read_only restart runtime security_opt shm_size stdin_open sysctls
    tmpfs tty ulimits user userns_mode uts working_dir`,
  secrets: "configs secrets",
  "newer-keys": "label_file post_start pre_stop provider use_api_socket",
  volumes: "volumes",
  replicas: "deploy scale",
  "volumes-from": "volumes_from",
  build: "build",
  "moved-tag": "image",
  "pull-policy": "pull_policy",
  migrations: "depends_on",
  jobs: "stop_grace_period stop_signal",
  "pre-start": "pre_start",
  networks: "external_links links networks ports",
  sidecars: "ipc network_mode pid",
  fixed: "container_name",
  "fixed-mac": "mac_address",
  "default-files": "extends",
  "env-files": "env_file",
  "profile-flag": "profiles",
};

export const choices: Covered = {
  "default-files": "docker-compose.yml docker-compose.override.yml include name",
  "no-override": "compose.yaml compose.override.yaml",
  "named-in-env": ".env COMPOSE_FILE COMPOSE_PATH_SEPARATOR COMPOSE_PROFILES COMPOSE_PROJECT_NAME",
  "file-flag": "--file",
  "name-flag": "--project-name",
  "directory-flag": "--project-directory",
  "env-flag": "--env-file",
  "profile-flag": "--profile",
  "by-hand": "--scale run",
  compatibility: "COMPOSE_COMPATIBILITY COMPOSE_REMOVE_ORPHANS",
};

export const withoutCase: Readonly<Record<string, string>> = {
  "cpu_count cpu_percent credential_spec isolation": "They apply only to Windows containers.",
  "cpu_rt_period cpu_rt_runtime gpus privileged storage_opt":
    "Compose only copies them into HostConfig, as in the case settings. They need a special kernel, device, right or disk.",
  models:
    "It needs Docker Model Runner. The model is no container, and its address arrives as that of a provider does.",
  pull_refresh_after: "It only limits how often `up` pulls, and an update pulls first.",
  "COMPOSE_ENV_FILES COMPOSE_DISABLE_ENV_FILE": "Only a shell can set them, and they then act as --env-file does.",
};
