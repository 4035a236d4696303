/** The RPC bodies of the commands that change a node's instances of services. */

import * as v from "valibot";
import { body, flag, text, textList } from "./fields.ts";

/** `Saved` is true if the change survives a restart of the agent. */
const instanceChange = body(v.object({ Saved: flag }));

export const register = { request: body(v.object({ Services: textList })), response: instanceChange };
export const deregister = { request: body(v.object({ ID: text, Service: text })), response: instanceChange };
export const maintenance = {
  request: body(v.object({ Enable: flag, ID: text, Reason: text, Service: text })),
  response: instanceChange,
};
