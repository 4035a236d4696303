/**
 * The service `shop` on one machine. It answers as `shop.mjs` does, also in its bad versions. The trial knows nothing
 * else about how it is started and registered.
 */
export interface Application {
  /** The entry of `event_handlers` that deploys it. */
  readonly handler: object;
  /** The ports that its next instances can have, such as "8001-8099". */
  nextPorts(): string;
  /** Starts an instance without a deploy. The agent runs. */
  startByHand(version: string): Promise<void>;
  hasStarted(version: string): boolean;
  /** Sends the signal to the processes of this version, if there are any. */
  signal(version: string, signal: NodeJS.Signals): void;
}
