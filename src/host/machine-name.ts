import { createServer } from "node:net";
import { hostname } from "node:os";
import { system } from "./system.ts";

/** A name that `chooseName` gives to only one node on this machine. */
export interface MachineName {
  readonly name: string;
  /** Makes the name available to another node. */
  release(): Promise<void>;
}

/**
 * Returns the host name for the first node on this machine, and the host name with the port for further nodes. The first
 * node holds a socket that only one process can have. Always adding the port would rename the nodes of existing clusters.
 */
export async function chooseName(port: number, { lockAddress } = system): Promise<MachineName> {
  const name = hostname();
  const server = createServer((stream) => stream.destroy());
  const isTaken = await new Promise<boolean>((resolve) => {
    server.once("error", (error: NodeJS.ErrnoException) => resolve(error.code === "EADDRINUSE"));
    server.listen({ ...lockAddress(name), exclusive: true }, () => resolve(false));
  });
  server.unref();
  const release = () => new Promise<void>((resolve) => server.close(() => resolve()));
  return { name: isTaken ? `${name}-${port}` : name, release };
}
