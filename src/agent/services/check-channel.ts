/** Fetches the checks of another member over a channel. The answer is one message of JSON. */

import { utf8Decode, utf8Encode } from "../../base/bytes.ts";
import { messageOf, SerfError } from "../../base/errors.ts";
import { type CheckView, readChecks } from "../../rpc/checks.ts";
import type { Serf } from "../../serf/serf.ts";

const service = "checks";
const answerMsMax = 5_000;

export function serveChecks({ memberlist }: Serf, checks: () => Promise<readonly CheckView[]>): void {
  memberlist.channels.serve(service, {
    channelsMax: 16,
    accept: (channel) => {
      checks().then(
        (found) => {
          channel.send(utf8Encode(JSON.stringify(found)));
          channel.end();
        },
        (error: unknown) => channel.abort(messageOf(error)),
      );
      return { received: () => undefined, closed: () => undefined };
    },
  });
}

export function askForChecks({ memberlist }: Serf, node: string): Promise<readonly CheckView[]> {
  return new Promise((resolve, reject) => {
    const member = memberlist.member(node);
    if (member === undefined) throw new SerfError("UNKNOWN_MEMBER", `no live member is named ${node}`);
    const fail = (why: string) => reject(new SerfError("SEND_FAILED", `cannot get the checks of ${node}: ${why}`));
    const timer = setTimeout(() => {
      channel.abort();
      fail("no answer in time");
    }, answerMsMax);
    const channel = memberlist.channels.open(member, service, {
      messageBytesMax: 8 * 1024 * 1024,
      received: (message) => {
        const checks = readChecks(utf8Decode(message));
        if (checks !== undefined) resolve(checks);
      },
      closed: (failure) => {
        clearTimeout(timer);
        if (failure?.kind === "unsupported" || failure?.kind === "no-service")
          reject(new SerfError("NOT_SUPPORTED", `${node} does not report its checks to other members`));
        else fail(failure?.detail ?? "the answer is invalid");
      },
    });
    channel.end();
  });
}
