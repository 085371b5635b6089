/** What is stored of share partitions: how states meet, epochs that fence, snapshots, and the log cut below them. */
import { afterEach, beforeEach, describe, expect, test } from "bun:test";
import { deleteTopics } from "../../../../../engine/cluster/store/metadata_changes.ts";
import { ZERO_UUID } from "../../../../../engine/core/base/uuid.ts";
import { ErrorCode } from "../../../../../engine/core/model/error_code.ts";
import { SILENT_LOGGER } from "../../../../../engine/io/logger.ts";
import type { Offset } from "../../../../../engine/core/model/offsets.ts";
import type { RecordState, StoredSpan } from "../../../../../engine/server/coordinators/share/in_flight.ts";
import { ShareCoordinator, isRefusal } from "../../../../../engine/server/coordinators/share/share_coordinator.ts";
import { combineSpans } from "../../../../../engine/server/coordinators/share/share_state.ts";
import type { ShareKey } from "../../../../../engine/server/coordinators/share/share_state.ts";
import type { Refusal } from "../../../../../engine/server/coordinators/share/share_state_shard.ts";
import type { Store } from "../../../../../engine/cluster/store/store.ts";
import { NOW, codecs, simulatedDisk } from "../../../../support/log_harness.ts";
import { TickingClock, createTopics, openStore, topic } from "../../../../support/store_harness.ts";
import { Dice } from "../../../../support/wire/random_values.ts";

const span = (first: number, last: number, state: number, deliveryCount: number): StoredSpan =>
  ({ first: first as Offset, last: last as Offset, state: state as RecordState, deliveryCount });
const texts = (spans: readonly StoredSpan[]) =>
  spans.map(({ deliveryCount, first, last, state }) => `${first}-${last}:${state}*${deliveryCount}`);

describe("states that meet", () => {
  test.each([
    ["apart", [span(1, 2, 0, 1)], [span(5, 6, 2, 1)], 0, ["1-2:0*1", "5-6:2*1"]],
    ["neighbours that are alike", [span(1, 2, 2, 1)], [span(3, 4, 2, 1)], 0, ["1-4:2*1"]],
    ["neighbours that are not", [span(1, 2, 2, 1)], [span(3, 4, 2, 2)], 0, ["1-2:2*1", "3-4:2*2"]],
    ["the later state of a delivery", [span(1, 4, 0, 1)], [span(2, 3, 2, 1)], 0, ["1-1:0*1", "2-3:2*1", "4-4:0*1"]],
    ["more deliveries", [span(1, 4, 2, 1)], [span(3, 6, 0, 2)], 0, ["1-2:2*1", "3-6:0*2"]],
    ["what was known is further", [span(2, 3, 2, 3)], [span(1, 4, 0, 1)], 0, ["1-1:0*1", "2-3:2*3", "4-4:0*1"]],
    ["a start within", [span(1, 4, 2, 1)], [], 3, ["3-4:2*1"]],
    ["a start behind", [span(1, 4, 2, 1)], [span(5, 5, 0, 1)], 9, []],
    ["changes that overlap", [], [span(1, 5, 0, 1), span(2, 2, 2, 1), span(4, 9, 0, 2)], 0,
      ["1-1:0*1", "2-2:2*1", "3-3:0*1", "4-9:0*2"]],
  ] as const)("%s", (_, known, changes, start, expected) => {
    expect(texts(combineSpans(known, changes, start as Offset))).toEqual([...expected]);
  });

  test("come to the same in any order, and twice", () => {
    const dice = new Dice(7);
    for (let round = 0; round < 200; round++) {
      const changes = Array.from({ length: 1 + dice.below(6) }, () => {
        const first = dice.below(20);
        return span(first, first + dice.below(6), 2 * dice.below(3), 1 + dice.below(3));
      });
      const start = dice.below(8) as Offset;
      const best = new Map<number, readonly [number, number]>();
      for (const { deliveryCount, first, last, state } of changes) {
        for (let offset: number = first; offset <= last; offset++) {
          const [count, known] = best.get(offset) ?? [0, 0];
          if (deliveryCount > count || (deliveryCount === count && state > known)) best.set(offset, [deliveryCount, state]);
        }
      }
      const combined = changes.reduce<StoredSpan[]>((spans, one) => combineSpans(spans, [one], start), []);
      expect(combineSpans(combined, combined, start)).toEqual(combined);
      expect(combineSpans([], [...changes].reverse(), start)).toEqual(combined);
      for (let offset: number = start; offset < 30; offset++) {
        const found = combined.find(({ first, last }) => first <= offset && last >= offset);
        expect(found && [found.deliveryCount, found.state]).toEqual(best.get(offset) as [number, number] | undefined);
      }
    }
  });
});

describe("a coordinator", () => {
  const disk = { made: simulatedDisk() };
  let store: Store;
  let coordinator: ShareCoordinator;
  let clock: TickingClock;
  let key: ShareKey;

  async function start(): Promise<void> {
    clock = new TickingClock(NOW);
    const properties = {
      "share.coordinator.state.topic.num.partitions": "1",
      "share.coordinator.snapshot.update.records.per.snapshot": "3",
    };
    store = await openStore({ disk: disk.made, clock, properties });
    coordinator = new ShareCoordinator({ store, clock, codecs, logger: SILENT_LOGGER });
    coordinator.start();
  }

  async function stop(): Promise<void> {
    coordinator.stop();
    await store.close();
  }

  beforeEach(async () => {
    disk.made = simulatedDisk();
    await start();
    await createTopics(store, topic("t"));
    key = { groupId: "g:1", topicId: store.image.topic("t")!.id, partition: 0 };
    await coordinator.ensureTopic();
  });
  afterEach(stop);

  const write = (startOffset: number, spans: StoredSpan[], epochs: { stateEpoch?: number; leaderEpoch?: number } = {}) =>
    coordinator.write(key, {
      stateEpoch: 1,
      leaderEpoch: 0,
      ...epochs,
      startOffset: startOffset as Offset,
      deliveryCompleteCount: 0,
      spans,
    });
  const code = async (result: Promise<unknown>) => ((await result) as Refusal | null)?.errorCode ?? 0;
  const stateTopic = () => store.partitions.find("__share_group_state", 0)!;
  const begin = (stateEpoch: number, offset: number) => coordinator.initialize(key, stateEpoch, offset as Offset);

  async function stored(leaderEpoch = -1): Promise<string[]> {
    const state = await coordinator.read(key, leaderEpoch);
    if (isRefusal(state)) throw new Error(state.message ?? "refused");
    return [String(state.startOffset), ...texts(state.spans)];
  }

  test("fences older epochs, and nobody who knows none", async () => {
    expect(await code(write(0, []))).toBe(ErrorCode.INVALID_REQUEST);
    expect(await code(coordinator.read(key, 0))).toBe(ErrorCode.INVALID_REQUEST);
    expect(await begin(2, -1)).toBe(null);
    expect(await code(begin(1, 5))).toBe(ErrorCode.FENCED_STATE_EPOCH);
    expect(await code(write(0, []))).toBe(ErrorCode.FENCED_STATE_EPOCH);
    expect(await stored(4)).toEqual(["-1"]);
    expect(await code(coordinator.read(key, 3))).toBe(ErrorCode.FENCED_LEADER_EPOCH);
    expect(await code(write(0, [], { stateEpoch: 2, leaderEpoch: 3 }))).toBe(ErrorCode.FENCED_LEADER_EPOCH);
    expect(await code(write(0, [], { stateEpoch: 2, leaderEpoch: 4 }))).toBe(0);
    expect(await code(write(0, [], { stateEpoch: -1, leaderEpoch: -1 }))).toBe(0);
  });

  test("keeps the progress when an initialization is repeated", async () => {
    await begin(1, -1);
    expect(await write(6, [])).toBe(null);
    expect(await begin(1, -1)).toBe(null);
    expect(await stored()).toEqual(["6"]);
  });

  test("finds after a restart what it stored, snapshots or not", async () => {
    await begin(1, 10);
    for (let offset = 11; offset < 20; offset++) {
      expect(await write(10, [span(offset, offset, 2, 1)])).toBe(null);
      await stop();
      await start();
      expect(await stored()).toEqual(["10", `11-${offset}:2*1`]);
    }
    expect(await write(20, [span(10, 10, 2, 1)])).toBe(null);
    expect(await stored()).toEqual(["20"]);
    await begin(3, 4);
    expect(await stored()).toEqual(["4"]);
    await stop();
    await start();
    expect(await stored()).toEqual(["4"]);
  });

  test("cuts its log below the earliest snapshot that counts", async () => {
    const other = { ...key, groupId: "cold" };
    await begin(1, 0);
    await coordinator.initialize(other, 1, 0 as Offset);
    for (let offset = 0; offset < 10; offset++) await write(offset, []);
    coordinator.prune();
    expect(stateTopic().log.logStartOffset).toBe(1 as Offset); // the snapshot of the other one
    clock.advance(300_000);
    await coordinator.snapshotCold();
    coordinator.prune();
    expect(stateTopic().log.logStartOffset).toBeGreaterThan(9);
    expect(await stored()).toEqual(["9"]);
    const end = stateTopic().log.logEndOffset;
    await coordinator.snapshotCold();
    expect(stateTopic().log.logEndOffset).toBe(end);
    await stop();
    await start();
    expect(await stored()).toEqual(["9"]);
  });

  test("forgets what is deleted, and what belongs to a topic that is", async () => {
    const resets: string[] = [];
    coordinator.onReset(({ groupId }) => resets.push(groupId));
    await begin(7, 0);
    expect(await coordinator.delete(key)).toBe(null);
    expect(await coordinator.delete(key)).toBe(null);
    expect(await coordinator.readSummary(key)).toBe(null);
    expect(await begin(1, 3)).toBe(null);
    expect(resets).toEqual(["g:1", "g:1", "g:1", "g:1"]);
    const before = stateTopic().log.logEndOffset;
    await deleteTopics(store, [{ name: "t", topicId: ZERO_UUID }]);
    expect(await code(coordinator.readSummary(key))).toBe(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION);
    expect(stateTopic().log.logEndOffset).toBe((before + 1) as Offset);
  });
});
