// `npm test -- deb`: tests the Debian package in a fresh Debian with Debian's serf and this machine's Node, including
// its systemd service, and checks it with lintian. The first run downloads about 250 MiB into `out/trixie` by mmdebstrap.
// `npm test` covers everything that does not need a fresh Debian.

import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { root } from "../../scripts/release.mjs";

const suite = "trixie";
const packages = "libatomic1,libstdc++6,adduser,serf,init-system-helpers,systemd,procps,bash-completion";
const out = join(root, "out");
const lower = join(out, suite);

for (const program of ["mmdebstrap", "lintian"]) {
  if (spawnSync(program, ["--version"]).error === undefined) continue;
  console.error(`${program} is not here: apt-get install mmdebstrap lintian`);
  process.exit(1);
}

const built = execFileSync(process.execPath, [join(root, "scripts/package-deb.mjs"), "--out", out], {
  encoding: "utf8",
}).trim();
run("lintian", ["--fail-on=error,warning", built]);

if (!existsSync(join(lower, "usr/bin/serf"))) {
  rmSync(lower, { recursive: true, force: true });
  mkdirSync(out, { recursive: true });
  run("mmdebstrap", ["--mode=root", "--variant=apt", `--include=${packages}`, suite, lower]);
}
const nodePackage = join(out, "nodejs.deb");
run(join(root, "test/support/system/package-node"), [nodePackage]);
run("dpkg", [`--root=${lower}`, "--install", nodePackage]);
run(process.execPath, [join(root, "node_modules/vitest/vitest.mjs"), "run", "test/interop/packaging/debian-"], {
  SERF_TS_SPARE_SYSTEM: lower,
});

function run(command, parameters, environment = {}) {
  const { status } = spawnSync(command, parameters, {
    cwd: root,
    stdio: "inherit",
    env: { ...process.env, ...environment },
  });
  if (status !== 0) process.exit(status ?? 1);
}
