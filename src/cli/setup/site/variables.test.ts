import { expect, test } from "vitest";
import { prepareVariables } from "./variables.ts";

test("our own variables are dropped, and all else stays", () => {
  const kept =
    "# c\nA=1 # $d\nB='x$y'\nC=\"two\nlines $A $$ \\$x\"\nD=$\u007bE:-1}$\u007bVERSION}\nF=5$\n\nG=\nCOMPOSE_PROFILES=jobs\n";
  const given = `export VERSION=1 # old\n${kept}COMPOSE_FILE=x\nSERF_SITE_ID=1`;
  expect(prepareVariables(given.replaceAll("\n", "\r\n"))).toEqual({ value: kept });
});

test.each(['A="s3cret$y"', "A=s3cret$\u007by", 'A="s3cret', "A='s3cret' x", "A=s3cret$B\nB=1", "s3cret x"])(
  "%j is refused by the number of its line",
  (line) => {
    const read = prepareVariables(`FIRST=1\n${line}\nLAST=1\n`);
    expect(read).toEqual({ problem: expect.stringMatching(/^line 2 (?!.*s3cret)/) });
  },
);
