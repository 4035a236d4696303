import { expect, test, vi } from "vitest";
import { ConnectionPool } from "./connection-pool.ts";

test.each(["it opens", "it is in use"])("a pool that closes ends a connection while %s", async (moment) => {
  const client = { close: vi.fn(), ended: new Promise(() => undefined) };
  const pool: ConnectionPool = new ConnectionPool(async () => {
    if (moment === "it opens") pool.close();
    return client as never;
  });
  await pool.use(new AbortController().signal, async () => pool.close()).catch(() => undefined);
  expect(client.close).toHaveBeenCalled();
});
