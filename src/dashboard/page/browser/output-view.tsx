import type { JSX } from "preact";
import { useMemo } from "preact/hooks";
import { type OutputPart, readOutput } from "../output.ts";

/** Shorter texts of one line never scroll. */
const shortLengthMax = 80;

interface OutputProps {
  readonly text: string;
}

/** Output in a box that scrolls. The keyboard can reach it. */
export function Output({ as: Box = "pre", text }: OutputProps & { readonly as?: "pre" | "code" }): JSX.Element {
  const mayScroll = text.length > shortLengthMax || /[\r\n]/.test(text.trimEnd());
  return (
    <Box class="text" tabIndex={mayScroll ? 0 : undefined}>
      <Coloured text={text} />
    </Box>
  );
}

/** Text with its colours. They end with it. */
export function Coloured({ text }: OutputProps): JSX.Element {
  return useMemo(() => <span>{readOutput(text).map(drawPart)}</span>, [text]);
}

function drawPart({ background, colour, decorations, text }: OutputPart): JSX.Element | string {
  const styles = [...(colour ? ["colour"] : []), ...(background ? ["background"] : []), ...decorations];
  if (styles.length === 0) return text;
  return (
    <span
      class={styles.map((style) => `ansi-${style}`).join(" ")}
      style={{ "--colour": colour && `rgb(${colour})`, "--background": background && `rgb(${background})` }}
    >
      {text}
    </span>
  );
}
