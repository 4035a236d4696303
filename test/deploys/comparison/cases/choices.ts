/** The ways to choose files, variables, services and the project's name. */

import { type Case, job, project, steady, web, withVolume, worker } from "../case.ts";

const withStage = (stage: string) => ({ services: { web: { environment: { STAGE: stage } } } });
const withData = { web: web({ image: withVolume }), db: steady({ volumes: ["./db:/db"] }) };
const layered = {
  ...project({ web: web({ image: withVolume }) }),
  "compose.override.yaml": withStage("development"),
  "compose.prod.yaml": withStage("production"),
};
const interpolated = project({ web: web({ environment: { STAGE: `\${STAGE:-development}` } }) });
const profiled = project({
  web: web(),
  worker: worker({ profiles: ["live"] }),
  job: job("job", { profiles: ["tools"] }),
});
const production = { "web $STAGE": "production" };
const keepsDatabase = { "db fate": "kept", "web project": "@name-live" };

export const choices = {
  "default-files": {
    title: "Compose finds its files and a new override, and follows extends and include",
    files: {
      "docker-compose.yml": {
        name: "@name-live",
        include: ["more/worker.yaml"],
        services: { web: { extends: { file: "more/base.yaml", service: "base" } } },
      },
      "more/base.yaml": { services: { base: web({ image: withVolume, env_file: "../.env" }) } },
      "more/worker.yaml": { services: { worker: worker({ volumes: ["./queue:/queue"] }) } },
    },
    edits: {
      "docker-compose.override.yml":
        "x-stage: &stage { STAGE: production }\nservices: { web: { environment: *stage } }",
    },
    shows: { ...production, "web $VERSION": "2", "worker $RELEASE": "2" },
  },
  "named-in-env": {
    title: ".env names the files, the profiles and the project",
    files: {
      "stack/base.yaml": { services: { ...withData, worker: worker({ profiles: ["live"] }) } },
      "stack/prod.yaml": withStage("production"),
      ".env": `VERSION=1
COMPOSE_PATH_SEPARATOR=,
COMPOSE_FILE=stack/base.yaml,stack/prod.yaml
COMPOSE_PROFILES=live
COMPOSE_PROJECT_NAME=@name-live
`,
    },
    versions: ["2", "3"],
    shows: { ...production, ...keepsDatabase, "worker $RELEASE": "3" },
  },
  "file-flag": {
    title: "flags name the files",
    files: layered,
    compose: "docker compose --file compose.yaml --file compose.prod.yaml",
    shows: production,
  },
  "no-override": {
    title: "a flag leaves out the override file",
    files: { ...layered, ...project({ web: web({ environment: { STAGE: "production" } }) }) },
    compose: "docker compose --file compose.yaml",
    shows: production,
  },
  "name-flag": {
    title: "a flag names the project",
    files: project(withData),
    compose: "docker compose --project-name @name-live",
    shows: keepsDatabase,
  },
  "directory-flag": {
    title: "a flag names the folder of relative paths",
    files: { ...project({ web: web({ volumes: ["./data:/data"] }) }, { name: "@name" }), "live/data/photo": "" },
    compose: "docker compose --file compose.yaml --env-file .env --project-directory live",
    shows: { "web data /data": "photo" },
  },
  "linked-folder": {
    title: "the folder is a link to a project with another name",
    files: project(withData),
    compose: "cd -P .; docker compose",
    start: "cd ..; mv @name @name-live; ln -s @name-live @name; cd @name-live; docker compose up --detach",
    shows: keepsDatabase,
  },
  "env-files": {
    title: "variables come from .env and other files",
    files: {
      ...project({
        web: web({ env_file: [".env", "web.vars", { path: "absent", required: false }], depends_on: ["db"] }),
        db: steady({ env_file: ".env" }),
      }),
      ".env": `# Settings\r\nexport VERSION=1\r\nBUILD=build-\${VERSION}\r\nQUOTED='a $b'\r\nNOTE="a\r\n VERSION=0\r\nb"\r\n`,
      "web.vars": "STAGE=development",
    },
    edits: { "web.vars": "STAGE=production" },
    shows: { ...production, "web $BUILD": "build-2", "web $NOTE": /VERSION=0/ },
  },
  "env-flag": {
    title: "a flag names the file of variables",
    files: { ...interpolated, "prod.env": "VERSION=1\nSTAGE=production\n" },
    compose: "docker compose --env-file prod.env",
    shows: production,
  },
  shell: {
    title: "a variable comes from the operator's shell",
    files: interpolated,
    compose: "STAGE=production docker compose",
    shows: production,
  },
  "profile-flag": {
    title: "a flag enables the profile of a worker",
    files: profiled,
    compose: "docker compose --profile live",
    shows: { "worker $RELEASE": "2" },
  },
  "by-hand": {
    title: "the operator has started and scaled one service, and runs a command in it",
    files: project({ web: web(), worker: worker(), job: job("job", { profiles: ["tools"] }) }),
    start: "docker compose up --detach --scale web=2 web; docker compose run --detach --name @name-task web </dev/null",
    shows: { "web fate": "new", "web-run fate": "kept", "worker fate": "new" },
  },
  compatibility: {
    title: "containers have the names of Compose 1, and orphans are removed",
    files: {
      ...project({ web: web({ image: withVolume }), orphan: steady() }),
      ".env": "VERSION=1\nCOMPOSE_COMPATIBILITY=true\nCOMPOSE_REMOVE_ORPHANS=true\n",
    },
    edits: project({ web: web({ image: withVolume }) }),
    shows: { "web data /uploads": "web1:uploads" },
  },
} satisfies Record<string, Case>;
