/** A log with leader epoch, high watermark and waiters; and parked fetches, case by case. */
import { describe, expect, test } from "bun:test";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import type { LogConfig } from "../../../../engine/core/config/log_config.ts";
import type { LeaderEpoch, Offset } from "../../../../engine/core/model/offsets.ts";
import * as batch from "../../../../engine/core/model/record_batch.ts";
import { Partition } from "../../../../engine/storage/partition/partition.ts";
import { PartitionTable } from "../../../../engine/storage/partition/partition_table.ts";
import { makeBatch, marker, microtasks, openLog, verifyAfterEach } from "../../../support/log_harness.ts";

verifyAfterEach();

const epoch = (value: number) => value as LeaderEpoch;
const offset = (value: number) => value as Offset;

function partitionWith(config: Partial<LogConfig> = {}, dir?: string) {
  const opened = openLog({ config: { flushMode: "os", ...config }, ...(dir === undefined ? {} : { dir }) });
  return { ...opened, partition: new Partition(opened.log, epoch(3)) };
}

describe("a partition", () => {
  test("stamps its leader epoch and records it with the first batch written under it", () => {
    const { partition, clock, log } = partitionWith();
    partition.append([makeBatch(["a"])], "client");
    partition.becomeLeader(epoch(5));
    expect(partition.leaderEpoch).toBe(epoch(5));
    expect(log.epochs.latestEpoch).toBe(epoch(3));
    expect(partition.endOffsetFor(epoch(5))).toEqual({ epoch: epoch(5), endOffset: offset(1) });
    expect(partition.endOffsetFor(epoch(3))).toEqual({ epoch: epoch(3), endOffset: offset(1) });
    expect(partition.endOffsetFor(epoch(4))).toEqual({ epoch: epoch(3), endOffset: offset(1) });
    partition.append([makeBatch(["b"])], "client");
    clock.endTick();
    expect(log.epochs.entries as unknown).toEqual([
      { epoch: 3, startOffset: 0 },
      { epoch: 5, startOffset: 1 },
    ]);
    expect(partition.endOffsetFor(epoch(4))).toEqual({ epoch: epoch(3), endOffset: offset(1) });
    expect(partition.endOffsetFor(epoch(9))).toBe(null);
    expect(() => partition.becomeLeader(epoch(4))).toThrow("goes back");
  });

  test("wakes waiters when the high watermark moves, before the append settles", async () => {
    const { partition, clock, disk } = partitionWith({ flushMode: "commit" });
    disk.holdSyncs = true;
    const events: string[] = [];
    const cancel = partition.wait({ onProgress: () => events.push(`watermark ${partition.highWatermark}`) });
    const result = partition.append([makeBatch(["a"])], "client");
    if (!result.ok) throw new Error("refused");
    void result.settled.then(() => events.push("settled"));
    clock.endTick();
    await microtasks();
    expect(events).toEqual([]);
    while (disk.heldSyncs > 0) {
      disk.releaseSyncs();
      await microtasks();
    }
    expect(events).toEqual(["watermark 1", "settled"]);
    cancel();
    partition.append([makeBatch(["b"])], "client");
    clock.endTick();
    await microtasks();
    expect(events).toHaveLength(2);
  });

  test("a marker ends a transaction in order: refusals, the last stable offset, listeners, then the append", async () => {
    const { partition, clock, disk } = partitionWith({ flushMode: "commit" });
    const end = { producerId: 1, producerEpoch: 0, coordinatorEpoch: 4, committed: false, transactionVersion: 1 };
    const events: unknown[] = [];
    const cancel = partition.onTransactionEnd((...told) => events.push([...told, partition.lastStableOffset]));
    partition.append([makeBatch(["t"], { producerId: 1, attributes: batch.TRANSACTIONAL_BIT })], "client");
    disk.holdSyncs = true;
    const result = partition.appendMarker(end);
    if (!result.ok) throw new Error(result.message);
    void result.settled.then(() => events.push("settled"));
    clock.endTick();
    await microtasks();
    expect(events).toEqual([]);
    while (disk.heldSyncs > 0) {
      disk.releaseSyncs();
      await microtasks();
    }
    expect(events).toEqual([[1, 0, false, 2], "settled"]);
    disk.holdSyncs = false;
    expect(partition.planRead(offset(0), 1e6, "committed", true).abortedTransactions as unknown)
      .toEqual([{ producerId: 1, firstOffset: 0 }]);
    expect(partition.appendMarker({ ...end, coordinatorEpoch: 3 }))
      .toMatchObject({ ok: false, errorCode: ErrorCode.TRANSACTION_COORDINATOR_FENCED });
    expect(partition.appendMarker({ ...end, producerEpoch: -1 }))
      .toMatchObject({ ok: false, errorCode: ErrorCode.INVALID_PRODUCER_EPOCH });
    cancel();
    expect(partition.appendMarker({ ...end, producerId: 9, committed: true })).toMatchObject({ ok: true });
    clock.endTick();
    await microtasks();
    expect(events).toHaveLength(2);
  });

  test("a marker is written to a topic whose batches it would be too large for", () => {
    const { partition } = partitionWith({ maxMessageBytes: 70 });
    const end = { producerId: 1, producerEpoch: 0, coordinatorEpoch: 0, committed: true, transactionVersion: 2 };
    expect(partition.appendMarker(end)).toMatchObject({ ok: true, lastOffset: 0 });
    expect(partition.append([makeBatch(["too much"])], "coordinator")).toMatchObject({ ok: false });
  });

  test("read_committed ends below the first transaction whose end is not visible, and names the aborted", () => {
    const { partition, clock } = partitionWith();
    const transactional = (producerId: number) =>
      makeBatch(["t"], { producerId, attributes: batch.TRANSACTIONAL_BIT });
    const send = (bytes: Uint8Array, source: "client" | "coordinator" = "client") => {
      partition.append([bytes], source);
      clock.endTick();
    };
    const read = (from: number) => {
      const plan = partition.planRead(offset(from), 1e6, "committed", true);
      return [plan.byteCount > 0, plan.lastStableOffset, plan.abortedTransactions] as unknown[];
    };
    send(makeBatch(["plain"]));
    send(transactional(1));
    send(transactional(2));
    expect(partition.highWatermark).toBe(offset(3));
    expect(read(0)).toEqual([true, 1, []]);
    expect(read(1)).toEqual([false, 1, []]);
    send(marker(1, 0, true), "coordinator");
    expect(read(1)).toEqual([true, 2, [{ producerId: 1, firstOffset: 1 }]]);
    send(marker(2, 0, false), "coordinator");
    expect(read(1)).toEqual([true, 5, [{ producerId: 1, firstOffset: 1 }]]);
    expect(read(4)).toEqual([true, 5, []]);
    expect(partition.planRead(offset(1), 1e6, "uncommitted", true).abortedTransactions).toBe(null);
  });

  test("plans carry codes: out of range, damage, gone", async () => {
    const { partition, clock, disk, log } = partitionWith();
    for (const value of ["a", "b"]) partition.append([makeBatch([value])], "client");
    clock.endTick();
    const code = (from: number) => partition.planRead(offset(from), 100, "uncommitted", true).errorCode;
    expect([0, 2, 3, -1].map(code) as number[]).toEqual([
      ErrorCode.NONE,
      ErrorCode.NONE,
      ErrorCode.OFFSET_OUT_OF_RANGE,
      ErrorCode.OFFSET_OUT_OF_RANGE,
    ]);
    disk.flip("/data/t-0/00000000000000000000.log", batch.MAGIC_AT, 0x7f);
    expect<number>(code(0)).toBe(ErrorCode.CORRUPT_MESSAGE);
    disk.flip("/data/t-0/00000000000000000000.log", batch.MAGIC_AT, 0x7f);
    await log.close();
    expect(partition.isGone).toBe(true);
    expect<number>(code(0)).toBe(ErrorCode.NOT_LEADER_OR_FOLLOWER);
    expect(partition.append([makeBatch(["c"])], "client"))
      .toMatchObject({ ok: false, errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER });
  });

  test("deletes records up to the high watermark and no further", () => {
    const { partition, clock, log } = partitionWith();
    for (const value of ["a", "b", "c"]) partition.append([makeBatch([value])], "client");
    clock.endTick();
    expect(partition.deleteRecordsBefore(offset(2))).toBe(offset(2));
    expect(partition.deleteRecordsBefore(offset(4))).toBe(null);
    expect(partition.deleteRecordsBefore(offset(-2))).toBe(null);
    expect(partition.deleteRecordsBefore(offset(-1))).toBe(offset(3));
    expect(log.logStartOffset).toBe(offset(3));
  });

  test("retired, it wakes everybody for the last time", () => {
    const { partition } = partitionWith();
    let woken = 0;
    partition.wait({ onProgress: () => woken++ });
    partition.retire();
    partition.retire();
    expect(woken).toBe(1);
    expect(partition.planRead(offset(0), 1, "uncommitted", true).errorCode)
      .toBe(ErrorCode.NOT_LEADER_OR_FOLLOWER);
  });
});

describe("the table", () => {
  test("finds by name and by id; a topic made anew under its old name is another", () => {
    const table = new PartitionTable();
    const { partition: first } = partitionWith();
    table.add(first);
    expect(table.find("t", 0)).toBe(first);
    expect(table.findById(first.topicId, 0)).toBe(first);
    expect([table.find("t", 1), table.find("u", 0)]).toEqual([undefined, undefined]);
    expect([...table]).toEqual([first]);
    expect([...table.ofTopic("t")]).toEqual([first]);
    expect(() => table.add(first)).toThrow("twice");
    table.remove(first);
    expect(table.size).toBe(0);
    expect([table.find("t", 0), table.findById(first.topicId, 0)]).toEqual([undefined, undefined]);
    expect(() => table.remove(first)).toThrow("not here");
  });
});
