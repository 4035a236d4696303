import { toExactExpression } from "../../base/cluster/whole-expression.ts";
import type { DeployOptions } from "../runs/types.ts";
import type { DeployStep } from "./rollback.ts";

/** Returns the options that make `client.deploy` perform one step of a restart or a rollback. */
export function deployOptionsOf(step: DeployStep, purpose: DeployOptions["purpose"]): DeployOptions {
  const { handler, isCatchUp, isWhole, nodes } = step;
  return { handler, nodes: nodes.map(toExactExpression), purpose, isCatchUp, isWhole };
}
