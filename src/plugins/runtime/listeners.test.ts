import { expect, test } from "vitest";
import { createPluginBench, definePlugin, type PluginContext } from "../index.ts";

function startWith(use: (context: PluginContext<object>) => unknown) {
  const start = (context: PluginContext<object>) => {
    use(context);
    return {};
  };
  return createPluginBench(definePlugin({ name: "sample", description: "Listens", options: {}, start })).start();
}

test.each<[string, (context: PluginContext<object>) => unknown]>([
  ['and not "member-joined"', ({ events }) => events.onMembers("member-joined" as never, () => {})],
  ["onUser takes a name", ({ events }) => events.onUser((() => {}) as never, undefined as never)],
  ["answer takes a name", ({ queries }) => queries.answer(undefined as never, () => "")],
])("a listener that could never be called is refused: %s", async (expected, use) => {
  await expect(startWith(use)).rejects.toThrow(expected);
});

test("a bench refuses to advance for ever", async () => {
  const bench = await startWith(() => {});
  await expect(bench.advance(Number.POSITIVE_INFINITY)).rejects.toThrow("ms must be a finite number");
});
