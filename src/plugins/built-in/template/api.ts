/** The API that the plugin `template` offers to other plugins. Fields are named like its options, in camel case. */

import type { FileReport } from "../../files/file-keeper.ts";
import type { PluginMember } from "../../plugin.ts";

/** A template, given as either `source` or `text`. */
export interface TemplateText {
  /** The absolute path of a template file, which is read before each use. */
  readonly source?: string;
  readonly text?: string;
  /** @internal What errors call a template that is given as `text`. */
  readonly name?: string;
  /** Further variables for the template. They override the built-in ones: members, alive, self, tags and env. */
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
  /** The file's permissions, such as "0644". */
  readonly mode?: string;
}

/**
 * The functions of `context.use<TemplateApi>("template")`. Call `add` once to keep a file up to date. Call `write`
 * to decide yourself when it is written. All functions reject invalid templates with the line number.
 */
export type TemplateApi = {
  /** Returns the rendered text without writing a file. */
  render(template: TemplateText & TemplateMembers): string;
  /** Renders, checks and writes the file once, and reloads the program that uses it. The report has any failure. */
  write(file: TemplateFile): Promise<FileReport>;
  /**
   * Writes the file now and after each change of the members. `by` is the caller's `context.instance`. Rejects with
   * PLUGIN_IN_USE if another caller has added this destination. The same caller can replace its own template.
   */
  add(file: TemplateFile, by: string): Promise<FileReport>;
  /** Stops updating the file, without deleting it. */
  remove(destination: string): void;
};
