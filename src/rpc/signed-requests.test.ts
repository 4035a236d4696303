import { expect, test } from "vitest";
import { concatBytes } from "../base/bytes.ts";
import { runRequest } from "./runs.ts";
import { hasTicket, signatureNamespace, signedText, ticketOf } from "./signed-requests.ts";

// Callers and targets of different versions must build the same text, or the signature does not match.
test("the signed text of an order has its handler, payload, limits, user and tickets in a fixed form", () => {
  const limits = { DrainMs: 1, HealthTimeoutMs: 2, RestartTimeoutMs: 3, TimeoutMs: 4 };
  const fields = {
    ...limits,
    Name: "job",
    PayloadHash: "ab",
    Targets: 5,
    User: "ann",
    Tickets: ticketOf("web-1", "n"),
  };
  for (const action of ["run", "dry-run", "drain"] as const)
    expect(signedText(runRequest(action, "7", fields))).toBe(
      '{"Order":"run","ID":"7","Name":"job","PayloadHash":"ab",' +
        '"DrainMs":1,"HealthTimeoutMs":2,"RestartTimeoutMs":3,"TimeoutMs":4,"Targets":5,"User":"ann",' +
        '"Tickets":"0f3c95483857417cc9b884c0ebc4ad5e955c10708646b7c151e465a6bac56637"}',
    );
  expect(signedText(runRequest("cancel", "7", fields))).toBe('{"Order":"cancel","ID":"7"}');
  expect(signatureNamespace).toBe("serf-run");
});

test("a ticket is valid only for its member with that member's nonce", () => {
  const Tickets = concatBytes(ticketOf("a", "1"), ticketOf("b", "2"));
  const holders = (Nonce: string) =>
    [..."abc"].filter((node) => hasTicket(runRequest("run", "7", { Nonce, Tickets }), node));
  expect([..."123"].map(holders)).toEqual([["a"], ["b"], []]);
});

test("a signature covers the service and the version of a deploy, and whether it is forced", () => {
  const texts = [{}, { Service: "blog" }, { Version: "2" }, { Force: true }].map((change) =>
    signedText(runRequest("run", "1", { Deploy: { Force: false, Service: "shop", Version: "1", ...change } })),
  );
  expect(new Set(texts).size).toBe(4);
});
