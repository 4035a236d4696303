import { choices } from "./choices.ts";
import { images } from "./images.ts";
import { lifecycle } from "./lifecycle.ts";
import { networks } from "./networks.ts";
import { settings } from "./settings.ts";
import { volumes } from "./volumes.ts";

export const cases = { ...settings, ...volumes, ...images, ...lifecycle, ...networks, ...choices };

export type CaseName = keyof typeof cases;
