/** A real Caddy without a configuration, for the plugin in examples/caddy. */

import { writeFileSync } from "node:fs";
import { ask } from "../network/web.ts";
import type { Sandbox } from "../sandbox.ts";
import { RunningProcess } from "../system/processes.ts";
import { waitFor } from "../wait-for.ts";
import { requirePeer } from "./peers.ts";

export async function startCaddy(sandbox: Sandbox) {
  const [folder, admin, front] = [await sandbox.folder(), await sandbox.port(), await sandbox.port()];
  writeFileSync(`${folder}/caddy.json`, JSON.stringify({ admin: { listen: `127.0.0.1:${admin}` } }));
  const env = { HOME: folder, XDG_CONFIG_HOME: folder, XDG_DATA_HOME: folder };
  const start = async () => {
    const caddy = new RunningProcess(requirePeer("caddy")!, ["run", `--config=${folder}/caddy.json`], {
      title: "caddy",
      env,
    });
    sandbox.onClose(() => caddy.kill());
    await waitFor(() => ask(admin, "/config/"), { what: "Caddy to start", witnesses: [caddy] });
    return caddy;
  };
  const options = ["service=shop", `listen=127.0.0.1:${front}`, `admin=http://127.0.0.1:${admin}`];
  return { front, options, process: await start(), start };
}
