/** The status that an `OutageTracker` remembers of a service, as a state machine with its table of transitions. Pure. */

/**
 * The same instances can mean different things, depending on what came before. For example, a service without instances
 * is down if it was "up" before, but it is retired if it was in "maintenance".
 *
 * - `expected`: the tracker has just started, and knows the service only from its file. Members may still report it.
 * - `unknown`: the tracker has not seen the service work or fail since the service appeared or returned.
 * - `up`: the service served its clients. That includes the status "degraded".
 * - `down`: the clients got nothing.
 * - `left`: down, because all members with the service have left.
 * - `lost`: down, because the last active instance is gone, and only spares remain. See `ServiceMemory.spares`.
 * - `drained`: all instances were paused, and a run had drained at least one. Or they were starting after a pause.
 * - `maintenance`: an operator had put all instances into maintenance.
 * - `retired`: the service was removed on purpose, so its absence is not an outage.
 */
export type RememberedStatus =
  "expected" | "unknown" | "up" | "down" | "left" | "lost" | "drained" | "maintenance" | "retired";

/** Maps the present state to the next one. A state that is not listed changes to `otherwise`, or stays if that is absent. */
type Transition = Partial<Record<RememberedStatus | "otherwise", RememberedStatus>>;

const transitions = {
  // The tracker has waited `expectMs` since its start. A saved service that has served before is then assumed to have
  // been up, so that it counts as down if its instances are still starting.
  "wait-ended": { expected: "up" },
  "wait-ended-never-served": { expected: "unknown" },

  "operator-retired": { otherwise: "retired" },

  // Each review applies one of these three events before it computes the status.
  "has-only-spares": { otherwise: "lost" },
  "has-no-instance": { lost: "down" },
  // When a member returns after "left", the outage becomes an ordinary one. It then lasts until the service's pools and
  // URLs are known to work.
  "has-instances": { lost: "down", left: "down" },

  // Each review then applies one of the following events, for the status that it has computed.
  "is-serving": { otherwise: "up" },
  "is-down": { lost: "lost", otherwise: "down" },
  "is-down-all-left": { lost: "lost", otherwise: "left" },
  "is-drained-or-starting": { otherwise: "drained" },
  "is-in-maintenance": { otherwise: "maintenance" },
  // In these three states, a service that loses its instances is retired without an alert. The status "unknown" can
  // mean that an instance is back, and the loss of that instance must raise an alert.
  "is-unknown": { maintenance: "unknown", retired: "unknown", left: "unknown" },
  "is-retired": { otherwise: "retired" },
  "start-overdue": { otherwise: "down" },
} satisfies Record<string, Transition>;

export type StatusEvent = keyof typeof transitions;

/** The only function that changes the remembered status of a service. */
export function applyStatusEvent(memory: { previous: RememberedStatus }, event: StatusEvent): void {
  const transition: Transition = transitions[event];
  memory.previous = transition[memory.previous] ?? transition.otherwise ?? memory.previous;
}
