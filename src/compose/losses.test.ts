import { expect, test } from "vitest";
import { compare, running, volume } from "../../test/support/fakes/compose.ts";
import { describeLosses, describeOrphanedVolumes } from "./losses.ts";

const shop = { image: "shop:VERSION" };

test("a port that closes and data that stays behind are named", () => {
  const old = running("shop", { hostPorts: ["80", "81", ""], mounts: [volume("unnamed")] });
  const parts = { shop: { ports: [{ target: 81, published: "81" }], volumes: [volume("named", "/data/")] } };
  expect(describeLosses(compare(parts, [old]))).toEqual([
    expect.stringContaining("port 80 closes"),
    "shop gets named at /data. Its former data stays in unnamed",
  ]);
});

test("a port that closes with a follower is named too", () => {
  const containers = [running("shop"), running("proxy", { hostPorts: ["80"] })];
  expect(describeLosses(compare({ shop, proxy: shop }, containers))).toEqual([
    expect.stringContaining("port 80 closes"),
  ]);
});

test.each([
  [{}, [expect.stringContaining("the name myapp ends")]],
  [{ container_name: "myapp" }, []],
  [{ networks: { default: { aliases: ["myapp"] } } }, []],
])("a container's name is lost unless the part has it: %j", (part, losses) => {
  expect(describeLosses(compare({ shop: part }, [running("shop", { name: "myapp" })]))).toEqual(losses);
});

test("the unnamed volume of a renamed part is named, also if its container has no label", () => {
  const old = running("web", { mounts: [volume("a".repeat(64)), volume("named", "/logs")] });
  expect(describeOrphanedVolumes(compare({ shop }, [old]))).toEqual([
    expect.stringMatching(/service web again.*a{64}/),
  ]);
});

test.each([
  ["shop", {}, ["1", "1", "1"], [expect.stringMatching(/^shop goes from 3 containers to 1.*scale: 3/)]],
  ["worker", {}, ["1", "1"], [expect.stringContaining("worker goes from 2")]],
  ["cache", {}, ["1", "1"], [expect.stringContaining("cache goes from 2")]],
  ["db", {}, ["1", "1"], []],
  ["shop", { scale: 2 }, ["1", "1"], []],
  ["shop", {}, ["1", "2"], []],
])("%s with %j and containers of the images %j loses containers: %j", (part, more, images, losses) => {
  const others = { worker: shop, cache: { image: "redis" }, db: { image: "postgres" } };
  const parts = { shop: { ...shop, depends_on: { cache: {} }, ...more }, ...others };
  const containers = images.map((imageId) => running(part, { imageId }));
  expect([...new Set(describeLosses(compare(parts, containers)))]).toEqual(losses);
});
