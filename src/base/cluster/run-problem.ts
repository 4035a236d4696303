/** The problem of a run, for people. Its own text cannot change, because members store it and programs read it. */

/** Begins the problem of a deploy whose scripts have all succeeded. */
export const installedBut = "the members have the version, but ";

/** Rewords the problems in `text`. `installed` takes the place of `installedBut`. */
export function rewordProblem(text: string, installed: string): string {
  return text
    .replace(installedBut, installed)
    .replace(/no member sees (\S+) work/g, "$1 fails from every member")
    .replace(
      /The run had (\d+) targets\. Only (\d+) reported it\./,
      (_, all, known) => `No result from ${all - known} of ${all} targets`,
    );
}
