/** Names, addresses, ports and shared namespaces. */

import { image } from "../../machine.ts";
import { type Case, connected, project, steady, web } from "../case.ts";

const ask = (from: string, host: string) =>
  `docker compose exec -T ${from} sh -c 'for try in 1 2 3 4; do wget -qO- ${host}:8000/health 2>/dev/null && break; sleep 1; done' </dev/null`;
const declared = { networks: { back: { internal: true }, added: {}, outer: { external: true, name: "@name-outer" } } };
const inNetworks = (networks: object) =>
  project(
    {
      web: web({
        networks: { default: {}, back: { aliases: ["shop"] }, ...networks },
        ports: ["@range:8000", "127.0.0.1::8001", "8002/udp", "@port0-@port9:8003"],
        links: ["db:database"],
        external_links: ["@name-db-1:legacy"],
      }),
      db: steady({ ...connected, networks: ["back"] }),
      proxy: steady({ ...connected, links: ["web:upstream"] }),
    },
    declared,
  );

export const networks = {
  networks: {
    title: "the service keeps its aliases, links and ports, and changes a network",
    files: inNetworks({ outer: {} }),
    start: "docker network create @name-outer; docker compose up --detach",
    edits: inNetworks({ added: {} }),
    probe: `${ask("db", "shop")}; ${ask("proxy", "upstream")}`,
    shows: { probe: "2\n2", "web published": "8000/tcp 8001/tcp 8002/udp 8003/tcp" },
  },
  "edited-network": {
    title: "the options of a network have changed",
    since: "2.32",
    files: project({ web: web() }),
    edits: project({ web: web() }, { networks: { default: { driver_opts: { mtu: 1400 } } } }),
    probe: "docker network inspect --format '{{.Options.mtu}}' @name_default",
    shows: { probe: "1400" },
  },
  sidecars: {
    title: "other services are in the namespaces of the service",
    files: project({
      web: web({ ipc: "shareable" }),
      net: steady({ network_mode: "service:web" }),
      ipc: steady({ ipc: "service:web" }),
      pid: steady({ pid: "service:web" }),
    }),
    probe: ask("net", "127.0.0.1"),
    shows: { probe: "2", "pid HostConfig.PidMode": "container:ID of web" },
  },
  tunnel: {
    title: "the service is in the network of another one",
    files: project({
      web: web({ network_mode: "service:tunnel", ports: [] }),
      tunnel: steady({ ...connected, ports: ["@range:8000"] }),
    }),
    shows: { "web HostConfig.NetworkMode": "container:ID of tunnel", "tunnel fate": "kept" },
  },
  "host-network": {
    title: "the service is in the host's network",
    files: project({
      web: web({
        command: ["sh", "-c", "trap exit TERM; httpd -f -p @port0 & wait"],
        labels: { "serf.service": "@name:@port0/server" },
        network_mode: "host",
        ports: [],
      }),
    }),
    shows: { "web Config.Image": `${image}:2` },
  },
  "fixed-mac": {
    title: "the service has a fixed MAC address",
    files: project({ web: web({ mac_address: "02:00:00:00:00:07" }) }),
    // A new Compose does not pass the address on to an old Docker.
    shows: { "web fate": "new" },
  },
  fixed: {
    title: "the service has a fixed name, port and IP address",
    files: project(
      {
        web: web({
          container_name: "@name-site",
          ports: ["@port0:8000"],
          networks: { default: { ipv4_address: "@subnet.9" } },
        }),
      },
      { networks: { default: { ipam: { config: [{ subnet: "@subnet.0/24" }] } } } },
    ),
    shows: {
      "web name": "/@name-site",
      "web HostConfig.PortBindings": /@port0/,
      "web network @name_default address": /@subnet.9/,
    },
  },
} satisfies Record<string, Case>;
