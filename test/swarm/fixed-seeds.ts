/** The scenarios that every test run draws: those of the seeds from 1 to `lastSeed`. */
export const fixedSeeds = { lastSeed: 17, ticks: 1_000 } as const;
