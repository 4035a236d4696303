/** The functions for plugins that need this one. The names are those of the options in camel case. */

import type { FileReport } from "../files/file-keeper.ts";
import type { PluginMember } from "../plugin.ts";

/** A template, given as either `source` or `text`. */
export interface TemplateText {
  /** The absolute path of a template file, which is read before each use. */
  readonly source?: string;
  readonly text?: string;
  /** Variables in addition to members, alive, self, tags and env. They take precedence over these. */
  readonly data?: Readonly<Record<string, unknown>>;
}

/** The list behind the variables members, alive and services. Default: the members that the plugin `template` knows. */
export interface TemplateMembers {
  readonly members?: readonly PluginMember[];
}

/** A template and its output file. The fields correspond to the options with the same names. */
export interface TemplateFile extends TemplateText {
  readonly destination: string;
  readonly check?: string;
  readonly reload?: string;
  readonly signal?: string;
  readonly pidFile?: string;
  readonly owner?: string;
  /** For instance "0644". */
  readonly mode?: string;
}

/**
 * The functions of `context.use<TemplateApi>("template")`. Call `add` once to keep a file up to date. Call `write`
 * after each change to control the consequences yourself. All functions reject invalid templates with the line number.
 */
export type TemplateApi = {
  /** Returns the rendered text without writing a file. */
  render(template: TemplateText & TemplateMembers): string;
  /** Renders, checks and writes the file and reloads its user, once. The report contains any failure. */
  write(file: TemplateFile): Promise<FileReport>;
  /**
   * Writes the file now and after each change of the members. `by` is the calling instance. A destination of another
   * instance is refused with PLUGIN_IN_USE. One of the same instance is replaced.
   */
  add(file: TemplateFile, by: string): Promise<FileReport>;
  /** Stops updating the file, without deleting it. */
  remove(destination: string): void;
};
