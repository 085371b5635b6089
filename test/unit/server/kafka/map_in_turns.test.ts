/** Work that gives way to others. */
import { describe, expect, test } from "bun:test";
import { TURN_MS_MAX } from "../../../../engine/server/net/broker_limits.ts";
import { mapInTurns } from "../../../../engine/server/kafka/turns.ts";
import { ManualClock } from "../../../support/manual_clock.ts";

describe("work in turns", () => {
  test("stops for others whenever its turn is over, and keeps the order", async () => {
    const clock = new ManualClock();
    let done = 0;
    const all = mapInTurns(clock, [1, 2, 3, 4, 5], (item) => {
      done++;
      clock.now += TURN_MS_MAX / 2;
      return item % 2 === 0 ? Promise.resolve(item * 10) : item * 10;
    });
    const seen: number[] = [];
    for (let step = 0; step < 10; step++) {
      await Promise.resolve();
      await Promise.resolve();
      if (seen.at(-1) !== done) seen.push(done);
      clock.endTick();
    }
    expect(await all).toEqual([10, 20, 30, 40, 50]);
    expect(seen).toEqual([2, 4, 5]);
  });
});
