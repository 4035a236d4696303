import { base64Encode } from "../base/bytes.ts";
import type { CheckedWorld } from "./checkers/checker.ts";
import type { SimulatedNode } from "./simulated-node.ts";

/**
 * Rotates the key like an operator. Each operation starts after the previous one has succeeded on all nodes. `used` is
 * called when all nodes use the new key.
 */
export function rotateKey(
  world: CheckedWorld,
  node: SimulatedNode,
  { from, to }: { readonly from: Uint8Array; readonly to: Uint8Array },
  used: () => void,
): void {
  const change = (operation: "install" | "use" | "remove", key: Uint8Array, then: () => void) => {
    if (!node.isUp) return;
    node.serf.requestKeys(operation, base64Encode(key), ({ problem, nodeCount }) => {
      if (problem === undefined && nodeCount === world.running.length) then();
    });
  };
  node.command(() =>
    change("install", to, () =>
      change("use", to, () => {
        used();
        change("remove", from, () => undefined);
      }),
    ),
  );
}
