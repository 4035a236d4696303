/** Ends an example with the message of an uncaught error, and its place in the example, instead of a stack trace. */

process.on("uncaughtException", (error: unknown) => {
  const { message, stack = "" } = error instanceof Error ? error : new Error(String(error));
  const place = /^\s+at .*\/examples\/((?!shared\/).+?:\d+)/m.exec(stack)?.[1];
  console.error(`The example failed${place === undefined ? "" : ` in ${place}`}: ${message.trimEnd()}`);
  process.exit(1);
});
