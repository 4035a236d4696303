import { stripVTControlCharacters } from "node:util";
import type { Screen } from "./command.ts";

/** Keeps a block of lines up to date at the end of a terminal, below the lines that stay. */
export class LiveBlock {
  private readonly screen: Screen;
  private lines: readonly string[] = [];
  /** The terminal's width when the block was drawn. */
  private columns = Infinity;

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
    const columns = this.screen.columns || Infinity;
    // Line wrapping is off for the block, so each line has one row. But a terminal that shrinks wraps its rows anew.
    const widths = this.lines.map((line) => Math.min(stripVTControlCharacters(line).length, this.columns));
    const rows = widths.reduce((sum, width) => sum + Math.max(1, Math.ceil(width / columns)), 0);
    const erase = rows > 0 ? `\u001b[${rows}A\r\u001b[J` : "";
    const block = lines.length > 0 ? `\u001b[?7l${lines.join("\n")}\u001b[?7h\n` : "";
    this.screen.write(`${erase}${above}${block}`);
    this.lines = lines;
    this.columns = columns;
  }
}
