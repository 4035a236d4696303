/** Which services start, stop and run once. */

import { image } from "../../machine.ts";
import { type Case, completed, connected, job, journal, project, record, steady, web, worker } from "../case.ts";

const started = { condition: "service_started" };
const admin = web({ ports: ["@second-range:8000"], labels: { "serf.service": "@name-admin:8000/health" } });
const stopsSlowly = `trap 'sleep 1; echo $$RELEASE >>/journal/stopped; exit' USR1; sh /server & wait`;

export const lifecycle = {
  migrations: {
    title: "a chain of migrations runs once, after a healthy database",
    files: project({
      db: steady({ healthcheck: { test: "cat /server", interval: "1s" } }),
      prepare: job("order", { image: `${image}:steady`, depends_on: { db: { condition: "service_healthy" } } }),
      migrate: job("order", { depends_on: { prepare: completed } }),
      optional: job("optional", { profiles: ["off"] }),
      web: web({ depends_on: { migrate: completed, optional: { ...completed, required: false } } }),
      worker: worker({ depends_on: { migrate: completed } }),
    }),
    shows: { "journal/order": "steady\n1\nsteady\n2\n", "db fate": "kept" },
  },
  jobs: {
    title: "a job, a worker's migration and the stop handler run once, although an optional migration fails",
    files: project({
      optional: worker({ command: ["sh", "-c", "exit 3"] }),
      web: web({
        command: ["sh", "-c", stopsSlowly],
        depends_on: { optional: { ...completed, required: false } },
        stop_signal: "SIGUSR1",
        stop_grace_period: "1m",
        volumes: [journal],
      }),
      job: job("job", { depends_on: ["web"] }),
      migrate: job("migrate"),
      worker: worker({ depends_on: { migrate: completed } }),
    }),
    shows: { "journal/stopped": "1\n", "journal/job": "1\n2\n", "journal/migrate": "1\n2\n" },
  },
  dependents: {
    title: "dependents restart only if they ask for it",
    files: project({
      web: web(),
      worker: worker(),
      proxy: steady({ ...connected, depends_on: { web: { ...started, restart: true } } }),
      monitor: steady({ depends_on: { worker: { ...started, restart: true } } }),
      bystander: steady({ ...connected, depends_on: ["web"] }),
    }),
    shows: { "web fate": "new" },
  },
  backend: {
    title: "the service and its dependency both have the version",
    files: project({ web: web({ depends_on: { api: { ...started, restart: true } } }), api: worker(connected) }),
    shows: { "api $RELEASE": "2", "web $RELEASE": "2" },
  },
  "labelled-proxy": {
    title: "the label is on a proxy, and the version behind it",
    files: project({
      web: web({ image: `${image}:steady`, depends_on: { app: { ...started, restart: true } } }),
      app: worker(connected),
    }),
    shows: { "app $RELEASE": "2" },
  },
  "pre-start": {
    title: "an init container runs once for each version",
    since: "5.2",
    files: project({ web: web({ pre_start: [{ command: record("migrate") }], volumes: [journal] }) }),
    shows: { "journal/migrate": "1\n2\n" },
  },
  "edited-services": {
    title: "the file gains and loses services, and changes their numbers",
    files: project({ web: web({ scale: 2 }), worker: worker(), orphan: worker(), off: worker() }),
    edits: project({
      web: web({ depends_on: ["cache"] }),
      worker: worker({ deploy: { replicas: 2, resources: { limits: { memory: "64m" } } } }),
      off: worker({ scale: 0 }),
      cache: steady(),
      added: steady(),
    }),
    shows: { "web fate": "new", "worker fate": "new | new", "orphan fate": "kept", "added fate": "new" },
  },
  neighbours: {
    title: "a service without the version has changed, and one with another label has the version",
    files: project({ web: web({ depends_on: ["db"] }), db: steady({ user: "1" }), admin }),
    edits: project({ web: web({ depends_on: ["db"] }), db: steady({ user: "2" }), admin }),
    shows: { "db fate": "new", "admin $RELEASE": "2" },
  },
} satisfies Record<string, Case>;
