import { viewOfPayload } from "../../api-helpers/arguments.ts";
import { toOwnBuffer } from "../../api-helpers/payload.ts";
import { messageOf } from "../../base/errors.ts";
import type { Dispatcher, Job } from "../../serf/calls/dispatcher.ts";
import type { HandlerError } from "../../wire/call-records.ts";
import type { CallingDeps } from "./deps.ts";
import type { CallHandler } from "./types.ts";

/** Runs the handler, and passes its answer or its error to the dispatcher. Never rejects. */
export async function runHandler(handler: CallHandler, job: Job, dispatcher: Dispatcher, deps: CallingDeps) {
  let signal: AbortSignal | undefined;
  let answer: Uint8Array | HandlerError;
  try {
    const result = handler({
      payload: toOwnBuffer(job.payload),
      sourceNode: job.origin.sourceNode,
      // The signal is created on demand, because Node is slow to create one and most handlers do not use it.
      get signal() {
        signal ??= createAbortSignal(job, deps);
        return signal;
      },
    });
    // Do not await bytes that the handler returned directly. `finish` must copy them now, because a handler that reuses
    // one buffer would overwrite them in its next call.
    answer = result instanceof Uint8Array ? result : viewOfPayload((await result) ?? undefined);
  } catch (error) {
    answer = toHandlerError(error);
    const wasAborted = signal?.aborted && (error === signal.reason || answer.code === "ABORT_ERR");
    if (!wasAborted) deps.logHandlerError(`the call "${job.lane!.name}"`, error);
  }
  dispatcher.finish(job, answer);
}

function createAbortSignal(job: Job, { context }: CallingDeps): AbortSignal {
  const controller = new AbortController();
  const abort = (): void => controller.abort(new DOMException(job.givenUp, "AbortError"));
  // The signal fires in a microtask, outside the protocol code, so that its listeners can call any method of the node.
  if (job.givenUp === undefined) job.onGivenUp = () => void Promise.resolve().then(() => context(abort));
  else abort();
  return controller.signal;
}

function toHandlerError(error: unknown): HandlerError {
  try {
    const { code } = Object(error) as { readonly code?: unknown };
    const hasCode = typeof code === "string" || (typeof code === "number" && Number.isFinite(code));
    return { message: String(messageOf(error)), code: hasCode ? code : undefined };
  } catch {
    return { message: "the handler threw a value that has no text" };
  }
}
