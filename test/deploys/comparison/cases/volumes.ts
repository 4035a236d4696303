/** Data. Before the update, each volume gets a file such as "web1:uploads", named by its container and its path. */

import { type Case, completed, job, project, steady, web, withVolume, worker } from "../case.ts";

const named = { volumes: { one: {}, two: {}, three: {}, four: {} } };

export const volumes = {
  volumes: {
    title: "each kind of volume keeps its data through two versions",
    files: project(
      {
        web: web({
          image: withVolume,
          depends_on: { migrate: completed },
          volumes: [
            "/cache",
            "/slash/",
            { type: "volume", target: "/empty", volume: { nocopy: true } },
            { type: "tmpfs", target: "/scratch" },
            "one:/named",
            "outer:/outer:ro",
            "./code:/code",
            "/code/node_modules",
          ],
        }),
        migrate: job("migrate", { image: withVolume }),
        worker: worker({ image: withVolume }),
      },
      { volumes: { one: {}, outer: { external: true, name: "@name-outer" } } },
    ),
    start: "docker volume create @name-outer; docker compose up --detach",
    versions: ["2", "3"],
    shows: {
      "web data /uploads": "web1:uploads",
      "migrate data /uploads": "migrate1:uploads",
      "journal/migrate": "1\n2\n3\n",
    },
  },
  "edited-volumes": {
    title: "the file adds, drops, names, renames and unnames volumes",
    files: project(
      {
        web: web({
          image: withVolume,
          volumes: ["/dropped", "/named", "/bound", "one:/renamed", "three:/unnamed", "./a:/unbound", "five:/uploads"],
        }),
      },
      { volumes: { ...named.volumes, five: {} } },
    ),
    edits: project(
      {
        web: web({
          image: withVolume,
          volumes: ["/added", "four:/named", "./b:/bound", "two:/renamed", "/unnamed", "/unbound"],
        }),
      },
      named,
    ),
    shows: { "web data /uploads": "web1:uploads", "web data /renamed": "" },
  },
  "image-volumes": {
    title: "one new image gains a VOLUME, and another loses it",
    files: project({ web: web({ image: withVolume }), second: web() }),
    edits: project({ web: web(), second: web({ image: withVolume }) }),
    shows: { "second mount /uploads": "volume unnamed rw" },
  },
  replicas: {
    title: "each replica keeps its own unnamed volume, and a further one gets an empty one",
    files: project({ web: web({ image: withVolume, scale: 2 }) }),
    edits: project({ web: web({ image: withVolume, deploy: { replicas: 3 } }) }),
    shows: { "web data /uploads": " | web1:uploads | web2:uploads" },
  },
  stopped: {
    title: "a stopped project starts with its data",
    files: project({
      web: web({ image: withVolume, depends_on: ["db"] }),
      db: steady({ volumes: ["/data"], environment: { SIZE: "small" } }),
    }),
    start: "docker compose up --detach; docker compose stop",
    edits: project({
      web: web({ image: withVolume, depends_on: ["db"] }),
      db: steady({ volumes: ["/data"], environment: { SIZE: "large" } }),
    }),
    shows: { "web data /uploads": "web1:uploads", "db data /data": "db1:data", "db $SIZE": "large" },
  },
  "volumes-from": {
    title: "the service borrows volumes, and lends its own",
    files: project({
      store: steady({ volumes: ["/store"] }),
      web: web({ image: withVolume, volumes_from: ["store"] }),
      backup: steady({ volumes_from: ["web"] }),
    }),
    shows: { "web data /store": /store1:store/, "backup data /uploads": /web1:uploads/ },
  },
} satisfies Record<string, Case>;
