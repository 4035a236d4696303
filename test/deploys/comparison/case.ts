/** The form of a case of the comparison, and the services that most cases have. */

import { image } from "../machine.ts";

export const modes = ["first", "place"] as const;
/** Start-first, or in place. */
export type Mode = (typeof modes)[number];

/** By path. An object is saved as JSON, which Compose reads as YAML. */
export type Files = Readonly<Record<string, string | object>>;

/**
 * A project, which runs in version 1, and its update. Each copy replaces `@name`, `@port`, `@range` and `@subnet` in files and
 * scripts by values of its own. Scripts run in the copy's folder.
 */
export interface Case {
  readonly title: string;
  /** The oldest Compose that reads the files. */
  readonly since?: string;
  /** Without a file `.env`, the project gets one with its version. */
  readonly files: Files;
  /** How the operator calls Compose, by default `docker compose`. */
  readonly compose?: string;
  /** The script that starts the project, by default `up --detach`. */
  readonly start?: string;
  /** The files that change before the update. */
  readonly edits?: Files;
  /** One update for each, by default to version 2. */
  readonly versions?: readonly string[];
  /** A script whose output is the fact "probe". */
  readonly probe?: string;
  /** Facts after the last update by Compose. They prove that the case shows what its title says. */
  readonly shows: Readonly<Record<string, string | RegExp>>;
}

export const versioned = `${image}:\${VERSION}`;
/** This image has `VOLUME /uploads`. */
export const withVolume = `${image}:volume-\${VERSION}`;
export const completed = { condition: "service_completed_successfully" };
/** The files in this folder are facts. */
export const journal = "./journal:/journal";

export const web = (more = {}) => ({
  image: versioned,
  ports: ["@range:8000"],
  labels: { "serf.service": "@name:8000/health" },
  ...more,
});

/** Gives a worker the project's network. */
export const connected = { network_mode: undefined };

/** A worker has no network, because it starts faster without one. */
export const worker = (more = {}) => ({
  network_mode: "none",
  image: versioned,
  command: ["sh", "-c", "trap exit TERM; sleep 9999 & wait"],
  ...more,
});

/** A service without the version, such as a database. */
export const steady = (more = {}) => worker({ image: `${image}:steady`, ...more });

/** A command that adds its container's version to a file of the journal. */
export const record = (file: string) => ["sh", "-c", `echo $$RELEASE >>/journal/${file}`];

export const job = (file: string, more = {}) => worker({ command: record(file), volumes: [journal], ...more });

export const project = (services: object, more = {}): Files => ({ "compose.yaml": { services, ...more } });
