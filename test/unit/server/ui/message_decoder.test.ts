import { expect, test } from "bun:test";
import type { StoredRecord } from "../../../../engine/core/model/records.ts";
import { RegistryClient } from "../../../../engine/tools/client/registry/registry_client.ts";
import { MessageDecoder } from "../../../../engine/tools/ui/message_decoder.ts";
import type { RequestContext } from "../../../../engine/tools/ui/request_context.ts";
import { withId } from "../../../support/ui/schemas.ts";

test("the requests of one view wait for a hanging registry only once", async () => {
  let nowMs = 0;
  /** Each deadline passes at once. */
  const after = (ms: number, expire: () => void) => {
    nowMs += ms;
    expire();
    return () => {};
  };
  const clock = { monotonicMs: () => nowMs, after } as RequestContext["clock"];
  const client = new RegistryClient(() => new Promise(() => {}), clock);
  const context = { clock, registry: { client, isExternal: true, slow: { untilMs: -Infinity } } } as RequestContext;
  const record = { key: null, value: withId(1, [0]), headers: [] } as unknown as StoredRecord;
  const waitedMs = async (): Promise<number> => {
    const startMs = nowMs;
    await new MessageDecoder(context, { topic: "t" }).decode(record);
    return nowMs - startMs;
  };
  expect([await waitedMs(), await waitedMs()]).toEqual([3_000, 100]);
  nowMs += 10_000;
  expect(await waitedMs()).toBe(3_000);
});
