/** Starts the Docker that all files use, and builds the image in it. */

import { existsSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { image, sh, startDocker } from "./programs.ts";

export async function setup(): Promise<() => Promise<unknown>> {
  const images = join(tmpdir(), "images.tar");
  if (!existsSync(images)) throw new Error("These tests need their namespaces. Run: npm test -- engines");
  const { daemon, host } = await startDocker("main", "--bip 172.18.0.1/16");
  Object.assign(process.env, { DOCKER_HOST: host, DOCKER_BUILDKIT: "1", SERF_TS_USE_DOCKER: "1" });
  await sh(`docker load --input ${images} && docker tag debian:offline debian:bookworm-slim`);
  await sh(`docker build --tag ${image} .`);
  return () => daemon.kill();
}
