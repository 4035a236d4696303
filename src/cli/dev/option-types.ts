import { parseDuration } from "../../base/go/duration.ts";
import { mustBe, type OptionType } from "../../base/options/options.ts";

/** A percentage such as "5%", as a number from 0 to 1. */
export function percentage(): OptionType<number> {
  return {
    name: "percentage",
    readText: (text) => ({ value: /^\d+(\.\d+)?%$/.test(text) ? Number(text.slice(0, -1)) / 100 : text }),
    check: (value) =>
      typeof value === "number" && value >= 0 && value <= 1
        ? { value }
        : mustBe("a percentage such as 5%", JSON.stringify(value)),
  };
}

/** A temporary network partition. */
export interface Split {
  readonly forMs: number;
  /** The share of the nodes on the first side, from 0 to 1. */
  readonly share: number;
}

/** The option type for a network partition: "30s" splits the nodes in halves, and "30s|10/90" splits off a tenth. */
export function split(): OptionType<Split | undefined> {
  const wrong = mustBe('a duration such as 30s, or with two shares such as "30s|10/90"');
  return {
    name: "duration|A/B",
    readText: (text) => {
      const [, time = "", a, b] = /^([^|]+)(?:\|(\d+)\/(\d+))?$/.exec(text) ?? [];
      const parsed = parseDuration(time);
      const one = Number(a ?? 1);
      const other = Number(b ?? 1);
      if ("problem" in parsed || parsed.value <= 0 || one === 0 || other === 0) return wrong;
      return { value: { forMs: parsed.value, share: one / (one + other) } };
    },
    check: (value) => ({ value: value as Split | undefined }),
  };
}
