import { expect, test } from "bun:test";
import { alterInParts } from "../../../../engine/server/kafka/alter_in_parts.ts";
import { SystemClock } from "../../../../engine/io/clock.ts";

const call = { services: { clock: new SystemClock() } } as never;

test("where nothing is to be altered nobody is asked to", async () => {
  expect(await alterInParts(call, [], () => Promise.reject(new Error("asked")))).toEqual([]);
});
