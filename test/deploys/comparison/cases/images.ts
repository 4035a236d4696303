/** Where the new image comes from. */

import { image } from "../../machine.ts";
import { type Case, completed, job, project, steady, web, worker } from "../case.ts";

/** The repository of one copy, so that no copy pulls or builds for another. */
const own = "127.0.0.1:5000/@name";
const dockerfile = (code: string) => `FROM ${image}:steady\nARG VERSION\nENV COPY=@name RELEASE=${code}$VERSION\n`;
const build = { context: "./app", args: { VERSION: `\${VERSION}` } };

/** The registry gets version 2 under this tag, and the machine keeps version 1. */
const move = (tag: string) =>
  `docker tag ${image}:2 ${own}:${tag}; docker push ${own}:${tag}; docker tag ${image}:1 ${own}:${tag}`;

export const images = {
  build: {
    title: "the service and its migration are built from the new code, and a worker uses the service's image",
    files: {
      ...project({
        web: web({ image: own, build, depends_on: { migrate: completed } }),
        worker: worker({ image: own }),
        migrate: job("migrate", { image: undefined, build }),
      }),
      "app/Dockerfile": dockerfile("old"),
    },
    start: "docker compose build; docker compose up --detach",
    edits: { "app/Dockerfile": dockerfile("new") },
    shows: { "web $RELEASE": "new2", "worker $RELEASE": "new2", "journal/migrate": "old1\nnew2\n" },
  },
  "plain-build": {
    title: "the service and its worker are built from one folder, without the version",
    files: {
      ...project({
        web: web({ image: undefined, build: "./app" }),
        worker: worker({ image: undefined, build: "./app" }),
      }),
      "app/Dockerfile": dockerfile("old"),
    },
    edits: { "app/Dockerfile": dockerfile("new") },
    shows: { "web $RELEASE": "new", "worker $RELEASE": "new" },
  },
  "moved-tag": {
    title: "a tag that has moved reaches the service, its migration and its worker",
    files: {
      ...project({
        web: web({ image: `${own}:\${VERSION}`, depends_on: { migrate: completed } }),
        migrate: job("migrate", { image: own }),
        worker: worker({ image: `${own}:latest` }),
        db: steady(),
      }),
      ".env": "VERSION=latest\n",
    },
    start: `${move("latest")}; docker compose up --detach`,
    versions: ["latest"],
    shows: { "web $RELEASE": "2", "worker $RELEASE": "2", "journal/migrate": "1\n2\n", "db fate": "kept" },
  },
  "pull-policy": {
    title: "each pull policy chooses between the registry, the machine and a build",
    files: {
      ...project({
        web: web({ image: `${own}:never\${VERSION}`, pull_policy: "never" }),
        always: worker({ image: `${own}:always\${VERSION}`, pull_policy: "always" }),
        missing: worker({ image: `${own}:missing\${VERSION}`, pull_policy: "missing" }),
        built: worker({ image: `${own}:built\${VERSION}`, pull_policy: "build", build }),
      }),
      "app/Dockerfile": dockerfile("built"),
    },
    start: `for tag in {never,always,missing}1 {never,always,missing,built}2; do ${move("$tag")}; done
      docker compose up --detach`,
    shows: { "web $RELEASE": "1", "always $RELEASE": "2", "built $RELEASE": "built2" },
  },
} satisfies Record<string, Case>;
