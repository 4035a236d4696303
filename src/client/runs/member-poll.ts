import type { AgentMember } from "../../rpc/agent-member.ts";
import { decodeMember } from "../../rpc/views.ts";
import type { AgentLink } from "../connection.ts";

/** Polls all members with their instances. The agent sends only the members that changed after the last poll. */
export class MemberPoller {
  /** The members of the last answer, by their digests. */
  private known: ReadonlyMap<string, AgentMember> = new Map();

  async read(link: AgentLink): Promise<readonly AgentMember[]> {
    // Keeps the map that this request is based on, because a concurrent read can replace `this.known` meanwhile.
    const { known } = this;
    const request = { Instances: true, Known: [...known.keys()], Name: "", Status: "", Tags: {} };
    const { Digests, Members } = await link.call("members-filtered", request);
    const sent = Members.map(decodeMember);
    this.known = new Map(Digests!.map((digest) => [digest, known.get(digest) ?? sent.shift()!]));
    return [...this.known.values()];
  }
}
