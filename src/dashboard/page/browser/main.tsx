import { render } from "preact";
import { App } from "./app.tsx";
import { Connection } from "./connection.ts";
import { escapeAllTexts } from "./escape-texts.ts";
import { ignoreRepeatedClicks } from "./single-clicks.ts";

const place = document.getElementById("app")!;
const draw = (): void => render(<App connection={connection} />, place);
const connection = new Connection(draw);

escapeAllTexts();
ignoreRepeatedClicks();
addEventListener("hashchange", draw);
draw();
void connection.run();
