import { expect, test } from "vitest";
import { workForAMonth } from "./month.ts";
import { stepsOf, useReader } from "./reader.ts";

const reader = useReader();

test("a new server gets its first site under any name", async () => {
  await reader.follow(stepsOf(/^[12]/), (script) => script.replace(" shop:", " boutique:"));
  expect(await reader.site()).toBe("shop 1.0");
});

workForAMonth(reader, "boutique");
