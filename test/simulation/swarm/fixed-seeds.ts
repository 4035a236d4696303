/** The scenarios that every test run draws: they must find the bugs that `mutants.test.ts` plants for them. */
export const fixedSeeds = { firstSeed: 24, lastSeed: 34, ticks: 1_000 } as const;
