/** Compose files and containers for the tests of the pure rules of `serf compose-deploy`. */

import { type Container, readContainers } from "../../../src/cli/compose/container.ts";
import { nameBuiltImages, readConfig } from "../../../src/cli/compose/plan.ts";

export function configOf(services: object) {
  const config = readConfig(JSON.stringify({ name: "shop", services }));
  nameBuiltImages(config, []);
  return config;
}

/** The containers have all their labels from their images. */
export function runningOf(...containers: readonly Container[]) {
  return { containers, imageLabels: new Map(containers.map(({ labels, part }) => [part, labels])), isDown: false };
}

export function running(part: string, more: Partial<Container> = {}): Container {
  const inspected = {
    Id: part,
    Name: `/shop-${part}-1`,
    State: { Status: "running", ExitCode: 0 },
    Config: { Labels: { "com.docker.compose.service": part } },
    HostConfig: {},
    NetworkSettings: { Networks: { default: { IPAddress: "172.18.0.2" } } },
  };
  return { ...readContainers(JSON.stringify([inspected]))[0]!, ...more };
}
