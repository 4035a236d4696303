import type { Screen } from "./command.ts";

/** Keeps a block of lines up to date at the end of a terminal, below the lines that stay. */
export class LiveBlock {
  private readonly screen: Screen;
  private lines: readonly string[] = [];

  constructor(screen: Screen) {
    this.screen = screen;
  }

  /** Prints a line that stays. */
  print(line: string): void {
    this.redraw(`${line}\n`, this.lines);
  }

  show(lines: readonly string[]): void {
    if (lines.join("\n") !== this.lines.join("\n")) this.redraw("", lines);
  }

  private redraw(above: string, lines: readonly string[]): void {
    const erase = this.lines.length > 0 ? `\u001b[${this.lines.length}A\r\u001b[J` : "";
    // Line wrapping is off for the block, because `erase` counts one row for each line.
    const block = lines.length > 0 ? `\u001b[?7l${lines.join("\n")}\u001b[?7h\n` : "";
    this.screen.write(`${erase}${above}${block}`);
    this.lines = lines;
  }
}
