/** A site's data must not go missing or split in silence. */

import { execSync } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { unpackTar } from "modern-tar";
import { describe, expect, test } from "vitest";
import { formatInvitation } from "../../../src/cli/setup/invite/invitation.ts";
import { recordDeployedVolumes, refreshOurFile } from "../../../src/cli/setup/site-folder/refresh.ts";
import { placeholderLabel } from "../../../src/compose/container.ts";
import type { Engine } from "../../../src/compose/engine.ts";
import { expectRefusal } from "../../support/fakes/expect-refusal.ts";
import { FakeServer, srvOfAgentUser } from "../../support/fakes/setup-server.ts";
import { useSandbox } from "../../support/sandbox.ts";

const sandbox = useSandbox();
const folder = `${srvOfAgentUser}/kiosk`;
const onUnix = describe.skipIf(process.platform === "win32");
const success = (words = "") => ({ code: 0, output: expect.stringContaining(words) });
const [unnamed, otherUnnamed] = ["a".repeat(64), "b".repeat(64)];

const newServer = async () => new FakeServer(await sandbox.folder());

/** Adds a container of the site. `volumes` are written as in a Compose file. */
function addContainer(server: FakeServer, service: string, ...volumes: string[]): void {
  const labels = { project: "kiosk", service, oneoff: "False", "project.working_dir": server.path("/srv/kiosk") };
  const Labels = Object.fromEntries(Object.entries(labels).map(([key, value]) => [`com.docker.compose.${key}`, value]));
  const Mounts = volumes
    .map((one) => one.split(":"))
    .map(([Name, Destination, mode]) => ({ Type: "volume", Name, Destination, RW: mode !== "ro" }));
  const container = {
    ...{ Id: service, Name: service, State: { Status: "exited", ExitCode: 0 }, HostConfig: {}, NetworkSettings: {} },
    Config: { Labels: { ...Labels, ...(service === "web" && { "serf.service": "kiosk:8000/health" }) } },
    Mounts,
  };
  server.otherContainers.push(container);
}

/** The site's first deploy creates a container with these volumes. */
async function serverWithSite(...volumes: string[]): Promise<FakeServer> {
  const server = await newServer();
  const deploy = server.deploy.bind(server);
  server.deploy = (...args) => {
    deploy(...args);
    addContainer(server, "web", ...volumes);
  };
  expect(await server.init({ bind: "10.7.0.4" })).toEqual(success());
  expect(await server.addSite("kiosk:8000/health shop.example registry.example/shop:1.0")).toEqual(success());
  await recordDeployedVolumes(server.path(folder), server.engine);
  return server;
}

async function exportOf(server: FakeServer, flags = {}): Promise<Buffer> {
  expect(await server.site("export kiosk", flags)).toEqual(success());
  return server.archive;
}

const importInto = (server: FakeServer, standardInput: Uint8Array, flags = {}) =>
  Object.assign(server, { standardInput }).site("import -", flags);

onUnix("the volume of an image on a second machine", () => {
  async function secondMachine(): Promise<FakeServer> {
    const server = await newServer();
    const key = Buffer.alloc(16).toString("base64");
    server.cluster = { key, seed: "10.7.0.9:7946", services: ["kiosk"] };
    server.standardInput = formatInvitation({ key, seeds: ["10.7.0.9:7946"] });
    expect(await server.init({ invite: "-", bind: "10.7.0.4" })).toEqual(success());
    return server;
  }

  test("it needs -own-volumes", async () => {
    const [archive, second] = [await exportOf(await serverWithSite(`${unnamed}:/data`)), await secondMachine()];
    await expectRefusal(second, () => importInto(second, archive), "-own-volumes");
    expect(await importInto(second, archive, { ownVolumes: true })).toEqual(success("serves kiosk 7 too"));
    expect(Object.keys(second.listFiles())).not.toContain(`${folder}/.serf-volumes`);
  });

  test("temporary files, and a database that only the first machine has, need no flag", async () => {
    const first = await serverWithSite(`${unnamed}:/tmp`, `${"c".repeat(64)}:/var/cache/nginx`);
    first.write(`${folder}/compose.override.yaml`, "services: { db: { image: postgres } }");
    addContainer(first, "db", `${otherUnnamed}:/var/lib/postgresql`);
    expect(await importInto(await secondMachine(), await exportOf(first))).toEqual(success("serves kiosk 7 too"));
  });
});

onUnix("the volume of an image after a restore", () => {
  /** Runs the first and the last step of a deploy. Resolves to the volumes of the containers that they create. */
  async function prepareDeploy(server: FakeServer, say = (_line: string) => {}): Promise<string[]> {
    const mounted: string[] = [];
    const engine: Engine = async (args, options) => {
      if (args[1] !== "create") return server.engine(args, options);
      const { services } = JSON.parse(readFileSync(options.environment["COMPOSE_FILE"]!.split(",").at(-1)!, "utf8"));
      for (const name of args.filter((one) => one in services)) {
        expect(Object.keys(services[name].labels)).toEqual([placeholderLabel]);
        mounted.push(...services[name].volumes.map(({ source, target }) => `${name} ${source}:${target}`));
      }
      return { code: 0, stdout: "", stderr: "" };
    };
    await refreshOurFile(server.path(folder), engine, say);
    await recordDeployedVolumes(server.path(folder), engine);
    return mounted;
  }

  /** A backup has the volumes, but no containers. */
  const restore = (server: FakeServer) =>
    Object.assign(server, { otherContainers: [], volumes: { [unnamed]: {}, [otherUnnamed]: {} } });

  test("a site that was deployed only once gets it back", async () => {
    const server = restore(await serverWithSite(`${unnamed}:/data`));
    expect(await prepareDeploy(server)).toEqual([`web ${unnamed}:/data`]);
  });

  test("a Compose service that was added later gets it back, and a running site is left alone", async () => {
    const server = await serverWithSite();
    server.write(`${folder}/compose.override.yaml`, "services: { queue: { image: redis } }");
    addContainer(server, "queue", `${otherUnnamed}:/data`);
    expect(await prepareDeploy(server)).toEqual([]);
    // A prune has removed a stopped container.
    Object.assign(server, { volumes: { [otherUnnamed]: {} } }).otherContainers.pop();
    expect(await prepareDeploy(server)).toEqual([]);
    expect(await prepareDeploy(restore(server))).toEqual([`queue ${otherUnnamed}:/data`]);
  });

  test("the empty volume of a further replica does not take its place", async () => {
    const server = await serverWithSite(`${unnamed}:/data`);
    addContainer(server, "web", `${otherUnnamed}:/data`);
    await prepareDeploy(server);
    expect(await prepareDeploy(restore(server))).toEqual([`web ${unnamed}:/data`]);
  });

  test("a database that was started for its dump keeps its new volume", async () => {
    const server = await serverWithSite(`${unnamed}:/data`);
    server.write(`${folder}/compose.override.yaml`, "services: { db: { image: postgres } }");
    addContainer(server, "db", `${otherUnnamed}:/var/lib/postgresql`);
    await prepareDeploy(server);
    addContainer(restore(server), "db", `${"c".repeat(64)}:/var/lib/postgresql`);
    expect(await prepareDeploy(server)).toEqual([`web ${unnamed}:/data`]);
  });

  test("a copy of the folder with a project of its own does not get it", async () => {
    const server = restore(await serverWithSite(`${unnamed}:/data`));
    server.write(`${folder}/.env`, server.read(`${folder}/.env`).replace("NAME=kiosk", "NAME=staging"));
    expect(await prepareDeploy(server)).toEqual([]);
  });

  test("the deploy says which file brings it back", async () => {
    const server = restore(await serverWithSite(`${unnamed}:/data`));
    const said: string[] = [];
    await prepareDeploy(server, (line) => said.push(line));
    expect(said).toEqual([expect.stringMatching(/^web gets its former data at \/data .*\.serf-volumes/)]);
  });

  test("a volume that was deleted, or that the Compose file replaces, blocks no deploy", async () => {
    const server = await serverWithSite(`${unnamed}:/data`);
    expect(await prepareDeploy(Object.assign(server, { otherContainers: [] }))).toEqual([]);
    server.write(`${folder}/compose.yaml`, "services: { web: { volumes: ['./data:/data'] } }");
    expect(await prepareDeploy(restore(server))).toEqual([]);
  });
});

onUnix("a move with -data", () => {
  const withData = { data: true };

  async function otherServer(): Promise<FakeServer> {
    const server = await newServer();
    server.addresses["eth1"] = ["10.7.0.5"];
    expect(await server.init()).toEqual(success());
    return server;
  }

  test.each(["", ":ro"])("the import waits for a folder outside the site's, mounted as /media%s", async (mode) => {
    const [first, second] = [await serverWithSite(), await otherServer()];
    first.write("/mnt/media/photo", "1");
    const source = first.path("/mnt/media");
    first.write(`${folder}/compose.yaml`, `services: { web: { volumes: ['${source}:/media${mode}'] } }`);
    const archive = await exportOf(first, withData);
    await expectRefusal(second, () => importInto(second, archive), "lacks .*/mnt/media");
    mkdirSync(second.path(source), { recursive: true });
    expect(await importInto(second, archive)).toEqual(success("serves kiosk 1.0"));
  });

  test("the import waits for an external volume", async () => {
    const [first, second] = [await serverWithSite(), await otherServer()];
    const file =
      "services: { web: { volumes: ['media:/media'] } }\nvolumes: { media: { name: media, external: true } }";
    first.write(`${folder}/compose.yaml`, file);
    const archive = await exportOf(first, withData);
    await expectRefusal(second, () => importInto(second, archive), "lacks media");
    second.volumes = { media: {} };
    expect(await importInto(second, archive)).toEqual(success("serves kiosk 1.0"));
  });

  test("an empty folder, which Docker creates for a missing path, is not needed", async () => {
    const first = await serverWithSite();
    mkdirSync(first.path("/etc/timezone"));
    first.write(
      `${folder}/compose.yaml`,
      `services: { web: { volumes: ['${first.path("/etc/timezone")}:/zone:ro'] } }`,
    );
    expect(await importInto(await otherServer(), await exportOf(first, withData))).toEqual(success());
  });

  test.each([
    [{}, ["data/0.tar"]],
    [{ type: "nfs" }, []],
  ])("a read-only volume is copied, unless it is stored elsewhere: %o", async (options, names) => {
    const server = await serverWithSite("kiosk_db:/maps:ro");
    Object.assign(server, { projectsWithVolumes: ["kiosk"], volumes: { kiosk_db: options } });
    const entries = await unpackTar(gunzipSync(await exportOf(server, withData)));
    expect(entries.map(({ header }) => header.name).filter((name) => name.startsWith("data/"))).toEqual(names);
  });

  async function serverWithVariable(line: string): Promise<FakeServer> {
    const server = await serverWithSite();
    server.write(`${folder}/.env`, `${line}\n${server.read(`${folder}/.env`)}`);
    return server;
  }
  const database = "DATABASE_URL=postgres://ann:secret@10.7.0.4:5432/shop";

  test("the old server's address is refused before the site stays stopped", async () => {
    const server = await serverWithVariable(database);
    await expectRefusal(
      server,
      () => server.site("export kiosk", { data: true, stayStopped: true }),
      "address 10.7.0.4",
    );
  });

  test("only a machine with that address takes the archive, until the message's commands have changed it", async () => {
    const [archive, second] = [await exportOf(await serverWithVariable(database), withData), await otherServer()];
    expect(await importInto(await newServer(), archive)).toEqual(success("serves kiosk 1.0"));
    await expectRefusal(second, () => importInto(second, archive), "10.7.0.4");
    const { output } = await importInto(second, archive);
    expect(output).not.toContain("secret");
    const [unpack, pack] = output.match(/(?<=")tar [^"]+/g)!;
    const cwd = await sandbox.folder();
    writeFileSync(join(cwd, "OLD.tgz"), archive);
    writeFileSync(join(cwd, "edit"), "s/10.7.0.4/db/");
    execSync(`${unpack} && sed -i.old -f edit files/.env && ${pack}`, {
      cwd,
      env: { ...process.env, COPYFILE_DISABLE: "1" },
    });
    expect(await importInto(second, readFileSync(join(cwd, "NEW.tgz")))).toEqual(success("serves kiosk 1.0"));
  });

  test.each([`# ${database}`, "HOST=db # was 10.7.0.4", "HOST=10.7.0.41"])("%s is no obstacle", async (line) => {
    const archive = await exportOf(await serverWithVariable(line), { data: true, stayStopped: true });
    expect(await importInto(await otherServer(), archive)).toEqual(success("serves kiosk 1.0"));
  });
});
