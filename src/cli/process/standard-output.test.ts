import { PassThrough } from "node:stream";
import { expect, test } from "vitest";
import { Output } from "./standard-output.ts";

const full = Object.assign(new Error("no space left on device"), { code: "ENOSPC" });

test("written output has reached the stream when flushed resolves", async () => {
  const stream = new PassThrough();
  const output = new Output(
    () => stream,
    () => undefined,
  );
  output.write("one\n");
  output.write("two\n");
  await output.flushed();
  expect(stream.read(stream.readableLength).toString()).toBe("one\ntwo\n");
});

test("output that is not UTF-8 is written as its original bytes", () => {
  const stream = new PassThrough();
  const ignore = (): void => undefined;
  new Output(() => stream, ignore).write("Gr\udcfcn\n");
  expect(stream.read()).toEqual(Buffer.from("Gr\xfcn\n", "latin1"));
});

test("the output stream is opened once, at the first write", () => {
  let opened = 0;
  const output = new Output(
    () => {
      opened += 1;
      return new PassThrough();
    },
    () => undefined,
  );
  expect(opened).toBe(0);
  output.write("one\n");
  output.write("two\n");
  expect(opened).toBe(1);
});

test("an error of the output stream is reported", async () => {
  const failures: Error[] = [];
  const stream = new PassThrough();
  const output = new Output(
    () => stream,
    (error) => failures.push(error),
  );
  output.write("lost\n");
  stream.destroy(full);
  await new Promise((resolve) => stream.once("close", resolve));
  expect(failures).toEqual([full]);
});
