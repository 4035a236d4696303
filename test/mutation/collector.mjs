/** Stands in for the module "vitest", and only lists the tests. */

import { format } from "node:util";

export { expect, vi } from "vitest";

export const tests = [];
let titles = [];

const withEach = (declare) =>
  Object.assign(declare, {
    each:
      (rows) =>
      (title, ...rest) => {
        const body = rest.find((one) => typeof one === "function");
        for (const row of rows) {
          const values = Array.isArray(row) ? row : [row];
          declare(format(title, ...values).slice(0, 200), () => body(...values));
        }
      },
  });

export const describe = withEach((title, body) => {
  titles = [...titles, title];
  body();
  titles = titles.slice(0, -1);
});

export const test = withEach((title, ...rest) => {
  const run = rest.find((one) => typeof one === "function");
  // The code that switches mutants allocates memory itself.
  if (title.includes("allocates no memory")) return;
  tests.push({ id: String(tests.length), name: [...titles, title].join(" > "), run });
});

export const it = test;

/** The tests use it only to restore their mocks, which the runner does. */
export function afterEach() {}
