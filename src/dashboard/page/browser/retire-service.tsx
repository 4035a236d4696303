import type { JSX } from "preact";
import { forceLeaveCommand } from "../command-line.ts";
import type { Service } from "../services.ts";
import { Action } from "./action.tsx";
import { type AgentInfo, forceLeave } from "./api.ts";
import { CommandLine } from "./command-line-view.tsx";
import { MemberLinks } from "./member-link.tsx";

interface RetireServiceProps {
  readonly service: Service;
  readonly agent: AgentInfo | undefined;
}

/** For a service whose members have all left. */
export function RetireService({ agent, service: { left, name } }: RetireServiceProps): JSX.Element {
  // The command does not reach a member that only the server remembers.
  const commands = left
    .filter(({ unlistedSinceMs }) => unlistedSinceMs === undefined)
    .map((member) => forceLeaveCommand(member.name, agent?.rpcAddress ?? "", true));
  const retire = async (): Promise<void> => {
    for (const member of left) await forceLeave(member.name, true);
  };
  return (
    <div class="send">
      <p>All its members have left:</p>
      <MemberLinks names={left.map((member) => member.name)} />
      <p>
        It is unavailable until they are forgotten, after 24 hours by default. To retire it now, remove them from the
        member list.
      </p>
      {agent?.readOnly === false && <Action label={`Retire ${name}`} done="Sent." act={retire} />}
      {commands.length > 0 && <CommandLine text={commands.join("\n")} />}
    </div>
  );
}
