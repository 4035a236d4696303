import { expect, test } from "vitest";
import { emptyBytes } from "../../base/bytes.ts";
import type { ChannelHandler } from "../../memberlist/channels/channel.ts";
import { encodeFrame } from "../../rpc/framing.ts";
import { runRecord, runRequest, runVersion } from "../../rpc/runs.ts";
import { CachedChannels } from "./cached-channels.ts";
import { callRun } from "./run-caller.ts";

test.each([
  [runVersion, 2, []],
  [runVersion - 1, 1, ["refused"]],
])(
  "a target with version %i of runs gets %i messages, the second of which starts the script",
  (Version, count, ends) => {
    const sent: Uint8Array[] = [];
    const statuses: string[] = [];
    let handler: ChannelHandler | undefined;
    const open = (_peer: unknown, _service: string, given: ChannelHandler) => {
      handler = given;
      return { send: (message: Uint8Array) => sent.push(message), end() {} };
    };
    const serf = { member: () => ({ status: "alive" }), memberlist: { channels: { open } } };
    const channels = new CachedChannels(serf as never, "run");
    callRun(channels, runRequest("run", "1"), emptyBytes, ({ Status }) => statuses.push(Status));
    handler!.received(encodeFrame(runRecord("ready", { Version })));
    expect([sent.length, statuses]).toEqual([count, ends]);
  },
);
