/** Runs tasks on several threads, for campaigns and experiments. */

import { fileURLToPath } from "node:url";
import { Worker } from "node:worker_threads";
import { build } from "esbuild";

export interface PoolOptions<Task, Answer> {
  /** The program of a thread. It answers each message with one of its own. */
  readonly program: URL;
  readonly workers: number;
  /** Returns the next task, or undefined if there is none left. */
  take(): Task | undefined;
  done(answer: Answer, task: Task): void;
  /** Ends all threads at once. Tasks that were running get no answer. */
  readonly signal?: AbortSignal | undefined;
}

/** Resolves when all tasks are done, or at the signal. */
export async function runPool<Task, Answer>(options: PoolOptions<Task, Answer>): Promise<void> {
  // Threads cannot load TypeScript, so they get one bundle of JavaScript.
  const { outputFiles } = await build({
    entryPoints: [fileURLToPath(options.program)],
    bundle: true,
    write: false,
    platform: "node",
    format: "cjs",
    target: "node26",
    logLevel: "warning",
  });
  await Promise.all(Array.from({ length: options.workers }, () => work(outputFiles[0]!.text, options)));
}

/** Runs a list of tasks. `done` also gets the number of tasks that have no answer yet. */
export function runTasks<Task, Answer>(
  program: URL,
  tasks: readonly Task[],
  workers: number,
  done: (answer: Answer, task: Task, left: number) => void,
): Promise<void> {
  const waiting = [...tasks];
  let left = tasks.length;
  return runPool<Task, Answer>({
    program,
    workers,
    take: () => waiting.shift(),
    done: (answer, task) => done(answer, task, --left),
  });
}

/** Keeps one thread busy until there is no task left. */
function work<Task, Answer>(code: string, { take, done, signal }: PoolOptions<Task, Answer>): Promise<void> {
  const worker = new Worker(code, { eval: true });
  return new Promise<void>((resolve, reject) => {
    const stop = () => void worker.terminate().then(() => resolve());
    const proceed = () => {
      const task = take();
      if (task === undefined) return stop();
      worker.once("message", (answer: Answer) => {
        done(answer, task);
        proceed();
      });
      worker.postMessage(task);
    };
    signal?.addEventListener("abort", stop);
    worker.on("error", reject);
    proceed();
  });
}
