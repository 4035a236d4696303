import { expect, test } from "vitest";
import { readReleased, releases } from "../releases/builds.ts";
import { readSteps } from "../support/pages/production-guide.ts";
import { workForAMonth } from "./month.ts";
import { stepsOf, useReader } from "./reader.ts";

const release = releases.find(({ version }) => version === "1.1.0")!;
const reader = useReader();

test("a server that 1.1.0 has set up keeps serving in the upgrade, which changes no file of its site", async () => {
  await reader.bringRelease(release);
  await reader.follow(stepsOf(/^[12]/, readSteps(readReleased(release, "docs/guides/FIRST-SERVER.md"))).slice(1));
  const look = () => reader.run("web-1", "rm -f serf-ts_1*.deb; cksum /srv/web/.env /srv/web/* /etc/serf/deploy.json");
  const before = await look();
  await reader.losingNoRequest(() => reader.follow(stepsOf(/^1/)));
  expect(await look()).toBe(before);
});

workForAMonth(reader, "web");
