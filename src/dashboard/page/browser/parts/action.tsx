import type { JSX } from "preact";
import { useState } from "preact/hooks";

interface ActionProps {
  readonly label: string;
  /** The text that replaces the button after a success. */
  readonly done: string;
  act(): Promise<void>;
}

/** A button that sends a request to the server. It shows the server's error message if the request fails. */
export function Action({ act, done, label }: ActionProps): JSX.Element {
  const [problem, setProblem] = useState("");
  const [state, setState] = useState<"ready" | "busy" | "done">("ready");
  const click = (): void => {
    if (state === "busy") return;
    setProblem("");
    setState("busy");
    act().then(
      () => setState("done"),
      (error: Error) => {
        setProblem(error.message);
        setState("ready");
      },
    );
  };
  if (state === "done") return <p role="status">{done}</p>;
  return (
    <>
      <button type="button" class="main" onClick={click}>
        {label}
      </button>
      {problem !== "" && (
        <p class="problem" role="alert">
          {problem}
        </p>
      )}
    </>
  );
}
