import * as fc from "fast-check";
import { expect, test } from "vitest";
import { concatBytes } from "../bytes.ts";
import { OutputTail } from "./output-tail.ts";

test("the output tail keeps the last bytes of any sequence of chunks", async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 1, max: 20 }), fc.array(fc.uint8Array()), (bytesMax, chunks) => {
      const tail = new OutputTail(bytesMax);
      for (const chunk of chunks) tail.append(chunk);
      const all = concatBytes(...chunks);
      expect([tail.bytes(), tail.isCut]).toEqual([all.slice(-bytesMax), all.length > bytesMax]);
    }),
  );
});
