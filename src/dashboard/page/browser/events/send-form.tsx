import type { JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { eventCommand, queryCommand } from "../../command-line.ts";
import { fieldLabels, splitNames, splitTagFilters } from "../../form-values.ts";
import { type AgentInfo, type QueryLine, sendEvent, sendQuery } from "../api.ts";
import type { Connection } from "../connection.ts";
import { CommandLine } from "../parts/command-line-view.tsx";
import { Field } from "../parts/field.tsx";
import { QueryAnswers } from "./query-answers.tsx";

const emptyForm = { kind: "event", name: "", payload: "", coalesce: false, nodes: "", tags: "", timeout: "" };

type Form = typeof emptyForm;

/** Sends an event or a query, and shows the answers as they arrive. */
export function SendForm({ connection: { agent, view } }: { readonly connection: Connection }): JSX.Element {
  const rpcAddress = agent?.rpcAddress ?? "";
  const [form, setForm] = useState<Form>(emptyForm);
  const { lines, notice, problem, send } = useSending();
  const isQuery = form.kind === "query";
  const message = {
    ...form,
    name: form.name.trim(),
    nodes: splitNames(form.nodes),
    tags: splitTagFilters(form.tags),
    timeout: form.timeout.trim(),
  };
  const [handled] = listHandledNames(agent, isQuery ? "query:" : "user:");
  const change = (part: Partial<Form>): void => setForm({ ...form, ...part });
  const start = () => {
    if (message.name === "") throw new Error("Name: enter more than spaces.");
    if (!isQuery) return sendEvent(message);
    const stranger = message.nodes.find((name) => view.get(name) === undefined);
    if (stranger !== undefined) throw new Error(`${fieldLabels.node}: no member has the name "${stranger}".`);
    return sendQuery(message);
  };
  const submit = (event: Event): void => {
    event.preventDefault();
    void send(start, message.name);
  };
  return (
    <section aria-labelledby="send">
      <h2 id="send">Send</h2>
      <form class="send" onSubmit={submit}>
        <fieldset>
          <legend class="hidden">What to send</legend>
          <Choice label="Event" isChosen={!isQuery} choose={() => change({ kind: "event" })} />
          <Choice label="Query" isChosen={isQuery} choose={() => change({ kind: "query" })} />
        </fieldset>
        <Field
          label="Name"
          id="event-name"
          hint={handled ? `such as ${handled}` : ""}
          value={form.name}
          isRequired
          set={(name) => change({ name })}
        />
        <label>
          Payload
          <textarea rows={3} value={form.payload} onInput={(event) => change({ payload: event.currentTarget.value })} />
        </label>
        {isQuery ? (
          <>
            <Field
              label={fieldLabels.node}
              hint="such as web-1 web-2"
              value={form.nodes}
              set={(nodes) => change({ nodes })}
            />
            <Field
              label={fieldLabels.tag}
              hint="such as role=web.*"
              value={form.tags}
              set={(tags) => change({ tags })}
            />
            <Field
              label={fieldLabels.timeout}
              hint="such as 5s; automatic if empty"
              value={form.timeout}
              set={(timeout) => change({ timeout })}
            />
          </>
        ) : (
          <label class="check">
            <input
              type="checkbox"
              checked={form.coalesce}
              onChange={(event) => change({ coalesce: event.currentTarget.checked })}
            />
            Merge repeated events: handlers get only the last one
          </label>
        )}
        <button type="submit" class="main">
          Send {form.kind}
        </button>
        {message.name !== "" && (
          <CommandLine text={isQuery ? queryCommand(message, rpcAddress) : eventCommand(message, rpcAddress)} />
        )}
      </form>
      <p role="status">{notice}</p>
      {problem !== "" && (
        <p class="problem text" role="alert">
          {problem}
        </p>
      )}
      {lines !== undefined && <QueryAnswers lines={lines} isBroken={problem !== ""} />}
    </section>
  );
}

/** Returns the names for which the dashboard's agent has a handler. Other members often have the same handlers. */
function listHandledNames(agent: AgentInfo | undefined, prefix: "user:" | "query:"): string[] {
  const filters = Object.keys(agent?.stats["event_handlers"] ?? {});
  return filters.flatMap((filter) => (filter.startsWith(prefix) && filter.slice(prefix.length)) || []);
}

interface Sending {
  /** The answers to a query; undefined if the last thing sent was an event. */
  readonly lines: readonly QueryLine[] | undefined;
  readonly notice: string;
  readonly problem: string;
  send(start: () => Promise<void> | AsyncIterable<QueryLine>, name: string): Promise<void>;
}

function useSending(): Sending {
  const [lines, setLines] = useState<readonly QueryLine[]>();
  const [notice, setNotice] = useState("");
  const [problem, setProblem] = useState("");
  const current = useRef(0);
  const isSendingEvent = useRef(false);
  useEffect(() => () => void current.current++, []);
  const send: Sending["send"] = async (start, name) => {
    if (isSendingEvent.current) return;
    current.current += 1;
    const mine = current.current;
    setProblem("");
    setNotice("");
    setLines(undefined);
    try {
      const result = start();
      if (result instanceof Promise) {
        isSendingEvent.current = true;
        await result.finally(() => {
          isSendingEvent.current = false;
        });
        setNotice(`Event ${name} sent.`);
        return;
      }
      const received: QueryLine[] = [];
      setLines([]);
      for await (const line of result) {
        if (mine !== current.current) return; // a newer message was sent, or the view is closed
        received.push(line);
        setLines([...received]);
      }
    } catch (error) {
      if (mine !== current.current) return;
      setProblem((error as Error).message);
      setLines((received) => (received?.length ? received : undefined));
    }
  };
  return { lines, notice, problem, send };
}

interface ChoiceProps {
  readonly label: string;
  readonly isChosen: boolean;
  choose(): void;
}

function Choice({ choose, isChosen, label }: ChoiceProps): JSX.Element {
  return (
    <label class="check">
      <input type="radio" name="kind" checked={isChosen} onChange={choose} />
      {label}
    </label>
  );
}
