/** A write delayed by the network reaches the share coordinator after later writes from the same leader. */
import { expect, test } from "bun:test";
import type { RecordContext, StateRecord } from "../../../../../engine/server/coordinators/runtime/state_machine.ts";
import { NO_STATE_LIMITS, StateMemory } from "../../../../../engine/io/state_memory.ts";
import { SILENT_LOGGER } from "../../../../../engine/io/logger.ts";
import type { MetadataImage } from "../../../../../engine/cluster/metadata/image.ts";
import type { Offset } from "../../../../../engine/core/model/offsets.ts";
import { RecordState, type StoredSpan } from "../../../../../engine/server/coordinators/share/in_flight.ts";
import { ShareStateShard } from "../../../../../engine/server/coordinators/share/share_state_shard.ts";
import { NOW, TOPIC_ID } from "../../../../support/log_harness.ts";
import { ManualClock } from "../../../../support/manual_clock.ts";

const KEY = { groupId: "g", topicId: TOPIC_ID, partition: 0 };
const { ACKNOWLEDGED, AVAILABLE } = RecordState;
const span = (first: number, last: number, state: RecordState, deliveryCount: number) =>
  ({ first, last, state, deliveryCount }) as StoredSpan;

test.each([
  ["updates", 500],
  ["snapshots", 0],
])("what is done stays done, in %s", (_, updates) => {
  const image = { topicById: () => ({ partitions: [{}] }) } as unknown as MetadataImage;
  const shard = new ShareStateShard(null as never, {
    clock: new ManualClock(NOW),
    logger: SILENT_LOGGER,
    memory: new StateMemory(NO_STATE_LIMITS, new ManualClock(NOW), SILENT_LOGGER),
    image: () => image,
    updatesPerSnapshot: () => updates,
    coldSnapshotMs: () => 1,
  });
  const store = (planned: unknown) => shard.replay((planned as StateRecord[])[0]!, { offset: 0 } as RecordContext);
  const write = (startOffset: number, deliveryCompleteCount: number, ...spans: StoredSpan[]) =>
    store(
      shard.planWrite(KEY, {
        stateEpoch: 1,
        leaderEpoch: 0,
        startOffset: startOffset as Offset,
        deliveryCompleteCount,
        spans,
      }),
    );
  store(shard.planInitialize(KEY, 1, 0 as Offset));
  write(20, 10, span(30, 39, ACKNOWLEDGED, 1));
  write(10, 0, span(10, 24, AVAILABLE, 1), span(30, 39, AVAILABLE, 2), span(40, 41, AVAILABLE, 1));
  expect(shard.find(KEY)).toMatchObject({
    startOffset: 20,
    deliveryCompleteCount: 10,
    spans: [span(20, 24, AVAILABLE, 1), span(30, 39, ACKNOWLEDGED, 1), span(40, 41, AVAILABLE, 1)],
  });
  // An administrator can still rewind the start offset.
  store(shard.planInitialize(KEY, 2, 5 as Offset));
  expect(shard.find(KEY)).toMatchObject({ startOffset: 5, spans: [] });
});
