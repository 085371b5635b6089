/** Writes of a share partition while its coordinator moves to another broker. */
import { expect, test } from "bun:test";
import { ErrorCode } from "../../../../../engine/core/model/error_code.ts";
import type { Offset } from "../../../../../engine/core/model/offsets.ts";
import type { ShareWrite } from "../../../../../engine/server/coordinators/share/share_state_shard.ts";
import { ShareStates } from "../../../../../engine/server/coordinators/share/share_states.ts";
import { numberedId } from "../../../../support/images.ts";
import { NOW, microtasks } from "../../../../support/log_harness.ts";
import { ManualClock } from "../../../../support/manual_clock.ts";

const KEY = { groupId: "g", topicId: numberedId(1), partition: 0 };

function coordinated() {
  const clock = new ManualClock(NOW);
  const world = { isThere: false, written: [] as number[], tries: 0 };
  const coordinator = {
    leaderFor: () => 1,
    write: (_: unknown, { startOffset }: ShareWrite) => {
      world.tries++;
      if (!world.isThere) return Promise.resolve({ errorCode: ErrorCode.NOT_COORDINATOR, message: null });
      world.written.push(startOffset);
      return Promise.resolve(null);
    },
  };
  const states = new ShareStates({ nodeId: 1, peers: {} } as never, coordinator as never, clock);
  const from = (startOffset: number): ShareWrite => ({
    stateEpoch: 0,
    leaderEpoch: 0,
    startOffset: startOffset as Offset,
    deliveryCompleteCount: 0,
    spans: [],
  });
  return { clock, from, states, world };
}

test("what is written late says what is so by then", async () => {
  const { clock, from, states, world } = coordinated();
  let startOffset = 5;
  const written = states.write(KEY, () => from(startOffset));
  await microtasks();
  expect(world).toMatchObject({ tries: 1, written: [] });
  startOffset = 9;
  world.isThere = true;
  clock.advance(1_000);
  expect(await written).toBeNull();
  expect(world.written).toEqual([9]);
});

test("nothing is written late for a session that is over: the next one may have begun", async () => {
  const { clock, from, states, world } = coordinated();
  let isOver = false;
  const written = states.write(KEY, () => (isOver ? null : from(5)));
  await microtasks();
  isOver = true;
  world.isThere = true;
  clock.advance(1_000);
  expect((await written)?.errorCode).toBe(ErrorCode.NOT_LEADER_OR_FOLLOWER);
  expect(world).toMatchObject({ tries: 1, written: [] });
});
