import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { type Member, shownTags } from "../../../shared/member.ts";
import { tagsCommand } from "../../command-line.ts";
import { type AgentInfo, changeTags } from "../api.ts";
import { CommandLine } from "../parts/command-line-view.tsx";
import { Field } from "../parts/field.tsx";

interface TagChangerProps {
  readonly member: Member;
  readonly agent: AgentInfo;
}

/** An agent can change only its own tags. So other members get a command in place of the form. */
export function TagChanger({ agent, member }: TagChangerProps): JSX.Element {
  const isOwn = member.name === agent.name;
  if (isOwn && !agent.readOnly) return <TagForm />;
  const [tag, value] = shownTags(member)[0] ?? ["role", "web"];
  return (
    <div class="send tag-form">
      <p class="muted text">To change a tag, run a command like this on {member.name}:</p>
      <CommandLine text={tagsCommand(tag, value, isOwn ? agent.rpcAddress : "")} />
    </div>
  );
}

function TagForm(): JSX.Element {
  const [name, setName] = useState("");
  const [value, setValue] = useState("");
  const [outcome, setOutcome] = useState<{ readonly notice?: string; readonly problem?: string }>({});
  const tag = name.trim();
  const send = (change: Parameters<typeof changeTags>[0], notice: string): void => {
    setOutcome({});
    changeTags(change).then(
      () => setOutcome({ notice }),
      ({ message }: Error) => setOutcome({ problem: message }),
    );
  };
  const submit = (event: Event): void => {
    event.preventDefault();
    send({ set: { [tag]: value } }, `The tag ${tag} is set.`);
  };
  return (
    <form class="send in-row tag-form" onSubmit={submit}>
      <Field label="Tag" hint="such as zone" value={name} set={setName} />
      <Field label="Value" value={value} set={setValue} />
      <p class="check">
        <button type="submit" class="main" disabled={tag === ""}>
          Set tag
        </button>
        <button type="button" disabled={tag === ""} onClick={() => send({ remove: [tag] }, `The tag ${tag} is unset.`)}>
          Remove tag
        </button>
      </p>
      <p role="status" class={outcome.problem ? "problem text" : "text"}>
        {outcome.problem ?? outcome.notice}
      </p>
    </form>
  );
}
