/**
 * Deploys, and follows the messages until a deploy succeeds. After each step, the clients judge by the laws of
 * docs/dev/RELIABILITY.md.
 */

import { waitFor } from "../../support/wait-for.ts";
import type { Balancer } from "./balancers.ts";
import { isInPlace } from "./cases.ts";
import type { Clients } from "./clients.ts";
import { type Fault, faults, newVersion } from "./faults.ts";
import { shopUrl } from "./layout.ts";
import { oldVersion, type Site } from "./site.ts";
import { timeFlags } from "./times.ts";
import { type Attempt, Outages } from "./verdict.ts";

export class BrokenLaw extends Error {
  constructor(law: 1 | 2 | 3 | 4, finding: string) {
    super(`law ${law}: ${finding}`);
  }
}

const deployMsMax = 300_000;
const acceptOutage = "-min-available=0";
const urlFailure = new RegExp(`${shopUrl} (worked before, and now fails|work): \\w`);

export class Operator {
  readonly attempts: Attempt[] = [];
  /** The results of the deploys, and the ways forward between them. */
  readonly steps: string[] = [];
  readonly outages = new Outages();
  private readonly site: Site;
  private readonly clients: Clients;
  /** Empty after the repair. */
  private fault: Fault = {};
  /** The balancers that may lack a working instance until a deploy succeeds. */
  private empty: readonly Balancer[];
  private acceptsOutage = false;

  constructor(site: Site, clients: Clients) {
    this.site = site;
    this.clients = clients;
    this.empty = site.drawn.deploy === "first" ? site.balancers : [];
  }

  async work(): Promise<void> {
    const { clients, outages, site } = this;
    outages.begin(site.balancers, 0);
    await this.expectServed((front) => new Error(`${front} does not serve before the fault`));
    this.fault = await faults[site.drawn.fault]({ site, clients, outages });
    this.empty = site.balancers.filter((one) => this.empty.includes(one) || this.fault.empties?.(one));
    if (outages.areOpen) await this.expectServed((front) => new Error(`${front} does not serve before the deploy`));
    clients.beginLongUploads();
    let command: string | undefined = this.commandFor(this.fault.version ?? newVersion);
    while (command !== undefined) {
      const attempt = await this.deploy(command);
      command = attempt.isOk ? await this.afterSuccess(attempt) : await this.afterFailure(attempt);
    }
  }

  private commandFor(version: string): string {
    const { drawn, layout } = this.site;
    const nodes = drawn.deploy === "first" ? layout.webs.filter((web) => web !== layout.doomed) : [];
    return ["serf deploy", ...nodes.map((web) => `-node=${web}`), ...timeFlags(drawn), "shop", version].join(" ");
  }

  private async deploy(given: string): Promise<Attempt> {
    const command = this.acceptsOutage ? given.replace(/^serf \w+/, `$& ${acceptOutage}`) : given;
    this.clients.useIdleConnections();
    const beganMs = Date.now();
    const program = this.site.caller.startTyped(command, { mergesErrors: this.site.drawn.url === undefined });
    const deadline = setTimeout(() => program.signal("SIGTERM"), deployMsMax);
    const ended = program.exited.then(Date.now).finally(() => clearTimeout(deadline));
    const [endedMs] = await Promise.all([ended, this.fault.accompany?.(program)]);
    this.clients.useIdleConnections();
    const attempt = { command, beganMs, endedMs, isOk: program.exit === 0, output: program.output };
    this.attempts.push(attempt);
    this.steps.push(attempt.isOk ? "ok" : "failed");
    if (endedMs - beganMs >= deployMsMax) throw new BrokenLaw(2, "the deploy does not end");
    this.allowOutageOfOnlyInstances(attempt);
    if (attempt.isOk && this.site.drawn.url) await this.expectUrlWorks(program.stderr);
    return attempt;
  }

  /** No fault, warning or kind of balancer excuses this. */
  private async expectUrlWorks(stderr: string): Promise<void> {
    const isDown = (front: string) => new BrokenLaw(4, `the deploy succeeded with a URL, and ${front} does not serve`);
    await this.untilServed(this.site.balancers[0]!, Date.now(), isDown);
    if (!stderr.split("\n").includes(`Checked ${shopUrl}: HTTP 200`))
      throw new BrokenLaw(4, "the deploy succeeded, and does not name the checked URL on standard error");
  }

  /** The balancers whose pool has one instance, which the deploy replaces in place. */
  private withOnlyInstance(): Balancer[] {
    const { balancers, drawn, layout, pruned } = this.site;
    return balancers.filter(({ kind, pool, tag }) => {
      // No deploy can know that a template's selection has lost a member.
      const absent = kind === "caddy" && tag !== undefined ? layout.doomed : pruned;
      return isInPlace(drawn) && pool.filter((web) => web !== absent).length === 1;
    });
  }

  /** That outage needs its warning, except if a template selects by a tag, which no deploy can see. */
  private allowOutageOfOnlyInstances({ beganMs, output }: Attempt): void {
    const isKnown = this.acceptsOutage || /Warning: .*(runs only on|leaves no available instance)/.test(output);
    const hit = this.withOnlyInstance().filter(({ kind, tag }) => isKnown || (kind === "caddy" && tag !== undefined));
    this.outages.begin(hit, beganMs);
    if (this.fault.version !== undefined) this.empty = [...this.empty, ...hit];
  }

  /** Resolves to a further command, if the fault needs one. */
  private async afterSuccess(attempt: Attempt): Promise<string | undefined> {
    const { fault, site } = this;
    const isDown = (front: string) => new BrokenLaw(1, `the deploy succeeded, and ${front} does not serve`);
    // A pool that never had an instance loses nothing, so a warning is enough. A cutover puts it behind "ok".
    const isNamed = ({ member }: Balancer) => new RegExp(`(Warning: |ok: .*\\().*${member}`).test(attempt.output);
    this.empty = site.balancers.filter((one) => site.drawn.deploy === "first" && one === fault.hinders && isNamed(one));
    await this.expectServed(isDown);
    if (this.empty.length > 0 || site.balancers.some((one) => fault.cutsOff?.(one))) {
      if (fault.version !== undefined) return this.leaveBadVersion(attempt);
      await this.repair();
      this.empty = [];
      await this.expectServed(isDown);
    }
    const wanted = attempt.command.startsWith("serf rollback") ? oldVersion : attempt.command.split(" ").at(-1);
    const stale = this.clients.answersSince(attempt.endedMs).find(({ version }) => version !== wanted);
    if (stale !== undefined)
      throw new BrokenLaw(1, `the deploy succeeded, and ${stale.member} serves ${stale.version}`);
    return undefined;
  }

  /** Follows a way forward, and resolves to the next command. Each way can be taken once. */
  private async afterFailure(attempt: Attempt): Promise<string> {
    const { fault, site } = this;
    await this.expectServed((front) => new BrokenLaw(2, `the deploy failed, and ${front} does not serve`));
    const advice = attempt.output.replace(/^ +serf .*/gm, "");
    // A failed URL with its answer leads the operator to the balancer behind it.
    const blamesUrl = fault.hinders !== undefined && urlFailure.test(advice);
    const keepsMinimum = isInPlace(site.drawn) && advice.includes("-min-available");
    if (keepsMinimum && site.standby !== undefined && site.standby !== site.layout.doomed) {
      this.steps.push("end standby");
      await site.setStandby(false);
    } else if (fault.version !== undefined) return this.leaveBadVersion(attempt);
    else if (blamesUrl || fault.hint?.test(advice)) await this.repair();
    else if (keepsMinimum && !this.acceptsOutage && this.withOnlyInstance().length > 0) {
      this.steps.push(acceptOutage);
      this.acceptsOutage = true;
    } else if (site.drawn.fault === "none") throw new BrokenLaw(3, "the deploy failed without a fault");
    else throw new BrokenLaw(2, "the message gives no way forward that works");
    if (site.drawn.fault === "caller-ends") await this.addResult(attempt);
    return commandAfter("To try again", attempt) ?? attempt.command;
  }

  /** Adds the report that a killed command could not print. Its run has ended only now. */
  private async addResult(attempt: Attempt): Promise<void> {
    const [, id] = /^Run (\w+):/m.exec(attempt.output) ?? [];
    if (id === undefined) return;
    const command = `serf run -result=${id}`;
    const program = this.site.caller.startTyped(command, { mergesErrors: true });
    await program.exited;
    const output = `${attempt.output}\n$ ${command}\n${program.output}`;
    this.attempts[this.attempts.indexOf(attempt)] = { ...attempt, endedMs: Date.now(), output };
  }

  private leaveBadVersion(attempt: Attempt): string {
    // The second advice exists if an earlier attempt has given other members the bad version.
    const back = commandAfter("To take version \\S+ off all members", attempt) ?? commandAfter("To go back", attempt);
    this.steps.push(back === undefined ? "good version" : "go back");
    this.dropFault();
    return back ?? this.commandFor(newVersion);
  }

  private async repair(): Promise<void> {
    this.steps.push("repair");
    await this.fault.repair?.().catch((error: Error) => {
      throw new BrokenLaw(2, `the repair does not work: ${error.message}`);
    });
    this.dropFault();
  }

  private dropFault(): void {
    this.empty = this.site.balancers.filter((one) => this.empty.includes(one) || this.fault.cutsOff?.(one));
    this.fault = {};
  }

  /** Waits until each balancer serves that can. That ends its outage, so every later request counts. */
  private async expectServed(failure: (front: string) => Error): Promise<void> {
    const { empty, fault, outages, site } = this;
    const sinceMs = Date.now();
    const able = site.balancers.filter(
      (one) => !empty.includes(one) && !fault.cutsOff?.(one) && !site.agent(one.member).server.isOff,
    );
    for (const balancer of able) {
      await this.untilServed(balancer, sinceMs, failure);
      outages.end(balancer);
    }
  }

  private async untilServed(balancer: Balancer, sinceMs: number, failure: (front: string) => Error): Promise<void> {
    const areServed = () => this.clients.areServed(balancer.front, sinceMs);
    await waitFor(areServed, { what: "answers", intervalMs: 200 }).catch(() => {
      throw failure(`${balancer.kind} on ${balancer.member}`);
    });
  }
}

function commandAfter(heading: string, { output }: Attempt): string | undefined {
  return new RegExp(`^${heading}:\\n +(serf (?:deploy|rollback) .*)`, "m").exec(output)?.[1];
}
