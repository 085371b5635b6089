/** Tests restores to a point in time and to an offset. */
import { afterEach, expect, setDefaultTimeout, setSystemTime, test } from "bun:test";
import { existsSync } from "node:fs";
import { CompressionTypes } from "kafkajs";
import { deleteTopics } from "../../../../engine/cluster/store/metadata_changes.ts";
import { ZERO_UUID } from "../../../../engine/core/base/uuid.ts";
import type { Offset, TimestampMs } from "../../../../engine/core/model/offsets.ts";
import { TRANSACTIONAL_BIT } from "../../../../engine/core/model/record_batch.ts";
import { parseShareRecord, snapshotRecord } from "../../../../engine/server/coordinators/share/share_records.ts";
import { recordsIn } from "../../../../engine/embed/testing/read_records.ts";
import { transactionRecord } from "../../../../engine/server/coordinators/transaction/transaction_records.ts";
import { TransactionState } from "../../../../engine/server/coordinators/transaction/transaction_state.ts";
import { batchOf, codecs, until } from "../../../support/broker/harness.ts";
import { adminAt, producerAt } from "../../../support/testing/clients.ts";
import { command, moment, newPaths, refusal, restored, startNode } from "../../../support/backup/world.ts";

setDefaultTimeout(180_000);
afterEach(() => void setSystemTime());
const path = newPaths();

test("an offset within a compressed batch: groups go back with it, and no producer id comes again", async () => {
  const backups = path();
  await using node = await startNode(path(), { t: 1, __share_group_state: 1 });
  await using producer = await producerAt(node.brokers, { idempotent: true });
  await producer.send({
    topic: "t",
    compression: CompressionTypes.GZIP,
    messages: ["a", "b", "c"].map((value) => ({ value })),
  });
  for (const [group, offset] of [
    ["ahead", "3"],
    ["behind", "1"],
  ] as const) {
    await using committer = await producerAt(node.brokers, { transactionalId: group });
    const transaction = await committer.transaction();
    await transaction.sendOffsets({
      consumerGroupId: group,
      topics: [{ topic: "t", partitions: [{ partition: 0, offset }] }],
    });
    await transaction.commit();
  }
  const key = { groupId: "share", topicId: node.store.image.topic("t")!.id, partition: 0 };
  const times = { createdMs: Date.now() as TimestampMs, writtenMs: Date.now() as TimestampMs };
  const state = {
    ...times,
    snapshotEpoch: 0,
    stateEpoch: 0,
    leaderEpoch: 0,
    startOffset: 3 as Offset,
    deliveryCompleteCount: 0,
    spans: [],
  };
  node.partition("__share_group_state").append([batchOf([snapshotRecord(key, state)])], "coordinator");
  await node.partition("__share_group_state").log.flush();
  await command("backup", node.dir, backups);
  await using copy = await restored(backups, path(), "--to-offset", "t:0:2");
  await copy.append("t", ["new"]);
  expect(copy.records("t").map(({ offset, value }) => `${offset} ${value}`)).toEqual(["0 a", "1 b", "2 new"]);
  await using admin = await adminAt(copy.brokers);
  const offsetOf = async (groupId: string) =>
    (await admin.fetchOffsets({ groupId, topics: ["t"] }))[0]!.partitions[0]!.offset;
  expect([await offsetOf("ahead"), await offsetOf("behind")]).toEqual(["2", "1"]);
  const states = copy.partition("__share_group_state");
  const last = (await recordsIn(states, codecs, { encoding: "hex", isolation: "committed" })).at(-1)!;
  expect(
    parseShareRecord({ key: Buffer.from(last.key!, "hex"), value: Buffer.from(last.value!, "hex") }),
  ).toMatchObject({ state: { startOffset: 2 } });
  expect(await copy.store.allocateProducerId()).toBeGreaterThan(node.store.image.nextProducerId + 1_000_000);
  expect(await refusal(command("restore", backups, path(), "--to-offset", "t:0:4"))).toContain("from 0 to 3");
  expect(await refusal(command("restore", backups, path(), "--to-offset", "t:1:0"))).toContain("no records of t-1");
  expect(await refusal(command("restore", backups, path(), "--to-time", "2999-01-01T00:00:00.000"))).toContain(
    "an earlier time",
  );
  expect(await refusal(command("restore", backups, path(), "--to-time", 1))).toContain("a later time");
  const secondsIn2286 = 9_999_999_999;
  expect(await refusal(command("restore", backups, path(), "--to-time", secondsIn2286))).toContain("an earlier time");
});

test("a time before topics and records were deleted, and before a compaction", async () => {
  const backups = path();
  const dir = path();
  const table = { config: { "cleanup.policy": "compact" } };
  await using node = await startNode(path(), { gone: 1, trimmed: 1, table }, { "log.cleaner.backoff.ms": 10 });
  for (const topic of ["gone", "trimmed", "table"]) await node.append(topic, ["first"], "k");
  await node.partition("trimmed").log.roll();
  await command("backup", node.dir, backups);
  await node.append("trimmed", ["second"]);
  const time = await moment();
  await deleteTopics(node.store, [{ name: "gone", topicId: ZERO_UUID }]);
  await node.create({ gone: 1, later: 1 });
  for (const topic of ["gone", "trimmed", "table", "later"]) await node.append(topic, ["late"], "k");
  node.partition("trimmed").deleteRecordsBefore(2 as Offset);
  await node.partition("trimmed").log.retention.enforce(Date.now() as TimestampMs, 3 as Offset);
  await node.store.persistLogStarts();
  await node.partition("table").log.roll();
  await until(
    async () => (await Bun.file(`${node.dir}/cleaner-offset-checkpoint`).text()).includes("table 0 2"),
    "compaction",
  );
  await command("backup", node.dir, backups);
  expect(await refusal(command("restore", backups, dir, "--to-time", time))).toMatch(
    /gone was deleted[^]*table-0 was compacted[^]*--force/,
  );
  expect(existsSync(dir)).toBe(false);
  await using past = await restored(backups, dir, "--to-time", time, "--force");
  expect([past.values("gone"), past.values("trimmed"), past.store.image.topic("later")]).toEqual([
    ["first"],
    ["first", "second"],
    undefined,
  ]);
  await using newest = await restored(backups, path());
  expect(["gone", "trimmed", "table"].map(newest.values)).toEqual([["late"], ["late"], ["late"]]);
});

// With `isInHaste`, the second commit is prepared in the millisecond in which the first one completed. Until it is
// complete, its markers are indistinguishable from the first one's, so the restore uses the previous millisecond.
test.each([false, true])(
  "at every step two commits are in all partitions or in none (in haste: %p)",
  async (isInHaste) => {
    const backups = path();
    await using node = await startNode(path(), { t: 2, __transaction_state: 1 });
    const producer = { producerId: 7, producerEpoch: 0 };
    const note = (state: TransactionState) => () => {
      const now = Date.now() as TimestampMs;
      const record = transactionRecord(
        {
          ...producer,
          state,
          transactionalId: "id",
          previousProducerId: -1,
          nextProducerId: -1,
          timeoutMs: 900_000,
          partitions: new Map(state === TransactionState.COMPLETE_COMMIT ? [] : [["t", new Set([0, 1])]]),
          startedMs: now,
          updatedMs: now,
          clientVersion: 0,
        },
        1,
      );
      return node.partition("__transaction_state").append([batchOf([{ ...record, timestamp: now }])], "coordinator");
    };
    const expected: [time: number, values: string[]][] = [];
    for (const number of [0, 1]) {
      // The producer's clock is ahead for one partition, and behind for the other.
      const write = (index: number) => () =>
        node
          .partition("t", index)
          .append(
            [
              batchOf(
                [{ value: Buffer.from(String(number)), timestamp: Date.now() + (index === 1 ? 600_000 : -600_000) }],
                { ...producer, baseSequence: number, attributes: TRANSACTIONAL_BIT },
              ),
            ],
            "client",
          );
      const mark = (index: number) => () =>
        node
          .partition("t", index)
          .appendMarker({ ...producer, coordinatorEpoch: 0, committed: true, transactionVersion: 0 });
      const decide = note(TransactionState.PREPARE_COMMIT);
      const steps = [
        note(TransactionState.ONGOING),
        write(0),
        write(1),
        decide,
        mark(0),
        mark(1),
        note(TransactionState.COMPLETE_COMMIT),
      ];
      for (const [at, step] of steps.entries()) {
        if (isInHaste && number === 0 && at === 4) setSystemTime(Date.now());
        const result = step();
        if (!result.ok) throw new Error(result.message);
        await result.settled;
        if (isInHaste && (number === 0 ? at >= 4 : at <= 3)) {
          if (step !== decide) continue;
          expected.splice(0, Infinity, [Date.now(), ["0"]]);
          setSystemTime();
          await moment();
        } else
          expected.push([
            await moment(),
            ["0", "1"].slice(0, number + Number(at >= (isInHaste ? steps.length - 1 : steps.indexOf(decide)))),
          ]);
      }
    }
    await command("backup", node.dir, backups);
    for (const [time, values] of expected) {
      await using copy = await restored(backups, path(), "--to-time", time);
      if (isInHaste && values.length === 1)
        expect(await command("restore", backups, path(), "--to-time", time, "--dry-run")).toContain(
          new Date(expected[0]![0] - 1).toISOString(),
        );
      expect(copy.values("t")).toEqual([...values, ...values]);
      await using again = await producerAt(copy.brokers, { transactionalId: "id" });
      const transaction = await again.transaction();
      await transaction.send({ topic: "t", messages: [{ partition: 0, value: "again" }] });
      await transaction.commit();
      await until(() => copy.values("t").includes("again"), "a commit behind the restore");
    }
    expect(await refusal(command("restore", backups, path(), "--to-offset", "t:0:2"))).toContain(
      "loses committed transactions",
    );
  },
);
