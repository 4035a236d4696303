import { render } from "preact";
import { App } from "./app.tsx";
import { Connection } from "./connection.ts";
import { escapeAllTexts } from "./escape-texts.ts";

const place = document.getElementById("app")!;
const draw = (): void => render(<App connection={connection} />, place);
const connection = new Connection(draw);

escapeAllTexts();
addEventListener("hashchange", draw);
draw();
void connection.run();
