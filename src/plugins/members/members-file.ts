/**
 * A plugin's saved members. `members.json` has all of them. Later changes of tags are appended to `tags.jsonl`, so that
 * they survive a crash without the cost of writing all members.
 */

import { createHash } from "node:crypto";
import { appendFile, readFile, rm } from "node:fs/promises";
import { isIP } from "node:net";
import { join } from "node:path";
import * as v from "valibot";
import type { AnnouncedInstance } from "../../base/cluster/service-instance.ts";
import { readList } from "../../services/instance-list.ts";
import { writeFileChecked } from "../files/checked-file.ts";
import type { PluginMember } from "../plugin.ts";

const journalLinesMax = 1_000;

/** An object of strings. `v.record` is not used, because it would drop keys such as a tag named "constructor". */
const stringsSchema = v.custom<Readonly<Record<string, string>>>(
  (value) =>
    typeof value === "object" && value !== null && Object.values(value).every((one) => typeof one === "string"),
);

const memberSchema = v.object({
  name: v.string(),
  address: v.pipe(
    v.string(),
    v.check((address) => isIP(address) !== 0),
  ),
  port: v.number(),
  status: v.picklist(["alive", "leaving", "left", "failed"]),
  tags: stringsSchema,
  instances: v.optional(v.custom<readonly AnnouncedInstance[]>((json) => "value" in readList(json))),
});

const savedSchema = v.object({
  /** The other members. Absent if the plugin has never got past the wait for the agent's join. */
  members: v.optional(v.array(memberSchema)),
  /** Present if the agent has stopped for a restart: when (milliseconds since 1970), and its own member at the time. */
  restart: v.optional(v.object({ atMs: v.number(), self: memberSchema })),
  /** The digests of the files that were made from these members, by path. */
  files: stringsSchema,
});

export type SavedMembers = v.InferOutput<typeof savedSchema>;

/**
 * A line of the journal. It applies only to the `members.json` that has its digest: a crash after a write of that file
 * can leave the outdated journal behind.
 */
const lineSchema = v.pipe(
  v.string(),
  v.parseJson(),
  v.object({ digest: v.string(), name: v.string(), tags: stringsSchema }),
);

export class MembersFile {
  readonly path: string;
  private readonly journalPath: string;
  /** Undefined unless the last write to either file has succeeded. */
  private journal: { readonly digest: string; readonly lines: number } | undefined;

  constructor(folder: string) {
    this.path = join(folder, "members.json");
    this.journalPath = join(folder, "tags.jsonl");
  }

  /** Rejects if the members are missing or damaged. Skips damaged lines of the journal. */
  async read(): Promise<SavedMembers> {
    const content = await readFile(this.path, "utf8");
    const saved = v.parse(savedSchema, JSON.parse(content));
    const digest = digestOf(content);
    const tags = new Map<string, PluginMember["tags"]>();
    for (const line of (await readFile(this.journalPath, "utf8").catch(() => "")).split("\n")) {
      const { success, output } = v.safeParse(lineSchema, line);
      if (success && output.digest === digest) tags.set(output.name, output.tags);
    }
    for (const member of saved.members ?? []) member.tags = tags.get(member.name) ?? member.tags;
    return saved;
  }

  async write(saved: SavedMembers): Promise<void> {
    const content = JSON.stringify(saved);
    this.journal = undefined;
    await writeFileChecked({ path: this.path, content, mode: 0o600 });
    await rm(this.journalPath, { force: true });
    this.journal = { digest: digestOf(content), lines: 0 };
  }

  /** Resolves to false if all members must be written instead. */
  async appendTags(members: readonly PluginMember[]): Promise<boolean> {
    const { journal } = this;
    if (journal === undefined || journal.lines >= journalLinesMax) return false;
    this.journal = undefined;
    const lines = members.map(({ name, tags }) => `${JSON.stringify({ digest: journal.digest, name, tags })}\n`);
    await appendFile(this.journalPath, lines.join(""), { mode: 0o600 });
    this.journal = { digest: journal.digest, lines: journal.lines + members.length };
    return true;
  }

  async remove(): Promise<void> {
    await Promise.all([this.path, this.journalPath].map((path) => rm(path, { force: true })));
  }
}

export function digestOf(content: string | Uint8Array): string {
  return createHash("sha256").update(content).digest("hex");
}
