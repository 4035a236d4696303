/** The client's calls for reading and changing instances of services. */

import { expectRecord, expectText } from "../api-helpers/arguments.ts";
import type { ListedInstance, ServiceOptions } from "../base/cluster/service-instance.ts";
import { SerfError } from "../base/errors.ts";
import type { AgentMember } from "../rpc/agent-member.ts";
import { decodeMember } from "../rpc/views.ts";
import type { MemberRoutes, RouteQuestion } from "../services/consumers/routes.ts";
import { listServices } from "../services/instances.ts";
import { serviceToText } from "../services/own/service-text.ts";
import type { AgentLink } from "./connection.ts";

/** The result of a change of instances. */
export interface InstanceChange {
  /** Whether the change survives a restart of the agent. That needs `data_dir`, and free space on its disk. */
  readonly saved: boolean;
}

/**
 * The calls for instances. HashiCorp Serf rejects the calls that change instances with AGENT_ERROR ("Unsupported
 * command"), and closes the connection.
 */
export class InstanceCalls {
  /** @internal */
  protected readonly link: AgentLink;

  constructor(link: AgentLink) {
    this.link = link;
  }

  /** Returns the instances of a service, or of all, with their health. As with `members`, the agent must have joined. */
  async services(name?: string): Promise<readonly ListedInstance[]> {
    if (name !== undefined) expectText("name", name);
    return listServices(await fetchMembersWithInstances(this.link), name);
  }

  /**
   * Adds instances to the agent's node, or replaces instances with the same name and ID. Give strings such as
   * `"api:9000/health"`, or objects. If any instance is invalid, nothing changes. Only the agent's owner may call this.
   */
  async register(...instances: readonly (string | ServiceOptions)[]): Promise<InstanceChange> {
    return { saved: (await this.link.call("register", { Services: instances.map(serviceToText) })).Saved };
  }

  /** Removes an instance that `register` has added. */
  async deregister(service: string, options: { readonly id?: string } = {}): Promise<InstanceChange> {
    expectText("service", service);
    expectRecord("options", options);
    return { saved: (await this.link.call("deregister", { ID: checkId(options.id), Service: service })).Saved };
  }

  /**
   * Begins or ends the maintenance of one instance. Without `id`, the call applies to all instances of the service on
   * the agent's node.
   */
  async setMaintenance(
    service: string,
    enable: boolean,
    options: { readonly id?: string; readonly reason?: string } = {},
  ): Promise<InstanceChange> {
    expectRecord("options", options);
    const { id, reason = "" } = options;
    for (const [what, text] of Object.entries({ service, reason })) expectText(what, text);
    const request = { Enable: enable, ID: checkId(id), Reason: reason, Service: service };
    return { saved: (await this.link.call("maintenance", request)).Saved };
  }

  /**
   * @internal Asks members how their consumers route to some endpoints, for `serf doctor` and `serf services`. If
   * `members` is empty, all members are asked.
   */
  routes(question: RouteQuestion, members: readonly string[]): Promise<readonly MemberRoutes[]> {
    return askForRoutes(this.link, question, members);
  }
}

/** @internal Asks members how their consumers route to some endpoints. Without `Nodes`, the agent asks all members. */
export async function askForRoutes(link: AgentLink, question: RouteQuestion, Nodes: readonly string[] = []) {
  const { draining, endpoints, isSurvey = false, owner = "", services } = question;
  const request = {
    Draining: [...draining],
    Endpoints: [...endpoints],
    Nodes: [...Nodes],
    Owner: owner,
    Services: [...services],
    Survey: isSurvey,
  };
  return JSON.parse((await link.call("routes", request)).Output) as readonly MemberRoutes[];
}

/** Throws for an empty ID. That usually comes from an unset variable, and would select the wrong instances. */
function checkId(id: string | undefined): string {
  if (id === "") throw new SerfError("INVALID_OPTION", "id must not be empty");
  if (id !== undefined) expectText("id", id);
  return id ?? "";
}

/** @internal With `releaseOf`, each member also has its release of that service. */
export async function fetchMembersWithInstances(link: AgentLink, releaseOf?: string): Promise<readonly AgentMember[]> {
  const request = { Instances: true, Name: "", Status: "", Tags: {}, ...(releaseOf && { ReleaseOf: releaseOf }) };
  const { Members } = await link.call("members-filtered", request);
  return Members.map(decodeMember);
}
