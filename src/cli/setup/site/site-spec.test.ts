import { expect, test } from "vitest";
import { parseSite, registryOf } from "./site-spec.ts";

const good = ["Web:8000/up?full=1", "Shop.example", "ghcr.io/ann/shop:v1.0-rc_1"] as const;

test("a site's name and host are read in any letter case", () => {
  expect(parseSite(...good)).toEqual({
    value: {
      ...{ name: "web", port: 8000, healthPath: "/up?full=1", host: "shop.example" },
      ...{ url: "https://shop.example/up?full=1", repository: "ghcr.io/ann/shop", version: "v1.0-rc_1" },
    },
  });
});

test.each([
  ...["web:8000", "web:0/", "web:80/tcp", "-web:1/", "../etc:1/", "web:1/$HOME", 'web:1/"\nx', "{}"].map(
    (text) => [0, text] as const,
  ),
  ...["https://a.example", "-d.example", "a.example,b.example", "*.example", "10.0.0.1", "a.example\n"].map(
    (text) => [1, text] as const,
  ),
  ...["shop", "localhost:5000/shop", "shop:1@sha256:ab", "-shop:1", "shop:-1", "$USER/shop:1", "shop:_1"].map(
    (text) => [2, text] as const,
  ),
])("argument %i cannot be %j", (index, text) => {
  const [service, host, image] = (good as readonly string[]).with(index, text);
  expect(parseSite(service!, host!, image!)).toHaveProperty("problem");
});

test.each([
  ["shop", undefined],
  ["ann/shop", undefined],
  ["localhost/shop", "localhost"],
  ["registry:5000/shop", "registry:5000"],
  ["ghcr.io/ann/shop", "ghcr.io"],
])("the registry of %s is %s", (repository, registry) => {
  expect(registryOf(repository)).toBe(registry);
});
