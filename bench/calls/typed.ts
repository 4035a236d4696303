/** One call with JSON and Zod in two forms: with `defineCall`, and by hand. */

import assert from "node:assert/strict";
import { z } from "zod";
import type { SerfNode, Service } from "../../src/index.ts";
import { compare, library } from "./setup.ts";

const User = z.object({ id: z.number(), name: z.string(), email: z.string(), roles: z.array(z.string()) });
const user = { id: 42, name: "Ada Lovelace", email: "ada.lovelace@example.com", roles: ["admin", "author"] };
const echoUser = library.defineCall("typed", { request: User, response: User });

export function serveTyped(node: SerfNode): void {
  echoUser.serve(node, (data) => data);
  node.serve("by-hand", ({ payload }) => JSON.stringify(User.parse(JSON.parse(payload.toString()))));
}

export async function benchTyped(service: Service): Promise<void> {
  const typed = async () => {
    assert.equal((await echoUser.call(service, user)).id, user.id);
    return 1;
  };
  const byHand = async () => {
    const answer = await service.call("by-hand", JSON.stringify(user));
    assert.equal(User.parse(JSON.parse(answer.toString())).id, user.id);
    return 1;
  };
  for (const width of [1, 32])
    await compare("typed calls", width, width, typed, { "JSON and Zod by hand": byHand }, 31);
}
