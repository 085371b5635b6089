import { expect, test } from "bun:test";
import { endOfTick } from "../../../../../engine/io/async/turn.ts";
import { SharedTurn } from "../../../../../engine/server/coordinators/runtime/shared_turn.ts";
import { ManualClock } from "../../../../support/manual_clock.ts";
import { SystemClock } from "../../../../../engine/io/clock.ts";

test("jobs that share a turn resume in different ticks", async () => {
  const clock = new ManualClock();
  const turn = new SharedTurn(clock);
  let resumed = 0;
  for (let job = 0; job < 3; job++) void turn.next().then(() => resumed++);
  for (let tick = 0; tick <= 3; tick++) {
    await endOfTick(new SystemClock());
    expect(resumed).toBe(tick);
    clock.endTick();
  }
});
