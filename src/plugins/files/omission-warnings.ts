import type { PluginLogger } from "../plugin.ts";

/** Warns about entries that a plugin leaves out of a file. An entry that stays omitted is logged only once. */
export class OmissionWarnings {
  private readonly logger: PluginLogger;
  private known: ReadonlySet<string> = new Set();

  constructor(logger: PluginLogger) {
    this.logger = logger;
  }

  update(omitted: readonly string[]): void {
    for (const entry of omitted) if (!this.known.has(entry)) this.logger.warn(`left out: ${entry}`);
    this.known = new Set(omitted);
  }
}
