/** Tests named positions and the deletion of old records, which event stores and job queues need. */
import { afterAll, describe, expect, test } from "bun:test";
import { Kafka, logLevel } from "kafkajs";
import { openLog, startBroker } from "../../../engine/embed/index.ts";
import { offsetsDecoder } from "../../../engine/cli/data/coordinator_records.ts";
import { OFFSETS_TOPIC } from "../../../engine/server/coordinators/runtime/internal_topic.ts";
import { partitionOfKey } from "../../../engine/server/coordinators/runtime/key_partition.ts";
import { run } from "../../support/programs/process.ts";
import { append, codeOf, newFolder, removeFolders, values } from "./folders.ts";

afterAll(removeFolders);

const COMMANDS = `${import.meta.dir}/../../../engine/cli/main.ts`;

function clientOf(broker: { port: number }): Kafka {
  return new Kafka({ brokers: [`127.0.0.1:${broker.port}`], logLevel: logLevel.NOTHING });
}

describe("a position", () => {
  test("begins at the oldest record, and is where it was left after each open", async () => {
    const dir = newFolder();
    for (const [from, value] of [
      [0, "a"],
      [1, "b"],
      [2, "c"],
    ] as const) {
      await using log = await openLog({ dir, topic: "t" });
      const projector = await log.position("projector");
      expect(projector.offset).toBe(from);
      await append(log, value);
      for await (const record of log.read({ from: projector.offset })) await projector.save(record.offset + 1);
      expect(projector.offset).toBe(from + 1);
      expect((await log.position("projector")).offset).toBe(from + 1);
      expect((await log.position("other")).offset).toBe(0);
    }
  });

  test("outlives the process that is killed when it has saved", async () => {
    const dir = newFolder();
    const program = `
      import { openLog } from ${JSON.stringify(`${import.meta.dir}/../../../engine/embed/index.ts`)};
      const log = await openLog({ dir: ${JSON.stringify(dir)}, topic: "t" });
      await log.append([{ value: "a" }, { value: "b" }]);
      await (await log.position("p")).save(2);
      process.kill(process.pid, "SIGKILL");`;
    expect((await run([process.execPath, "--eval", program])).code).toBe(137);
    await using log = await openLog({ dir, topic: "t" });
    expect((await log.position("p")).offset).toBe(2);
  });

  test("belongs to its partition", async () => {
    const dir = newFolder();
    await using one = await openLog({ dir, topic: "t", partitions: 2, flush: "os" });
    await using other = await openLog({ dir, topic: "t", partition: 1 });
    await append(one, "a", "b");
    await (await one.position("p")).save(2);
    expect((await other.position("p")).offset).toBe(0);
  });

  test("is the committed offset of a group, for the tools and clients of a broker that shares the directory", async () => {
    const dir = newFolder();
    await using log = await openLog({ dir, topic: "t", flush: "os" });
    await append(log, "a", "b", "c");
    const before = await log.position("projector");
    await before.save(1);
    await using broker = await startBroker({ dir, port: 0 });
    await before.save(2);
    const admin = clientOf(broker).admin();
    await admin.connect();
    const partitions = [{ partition: 0, offset: "2", metadata: null }];
    expect(await admin.fetchOffsets({ groupId: "projector", topics: ["t"] })).toEqual([{ topic: "t", partitions }]);
    const address = ["--bootstrap-server", `127.0.0.1:${broker.port}`];
    const command = ["groups", "--describe", "--group", "projector", "--json", ...address];
    const described = await run([process.execPath, COMMANDS, ...command]);
    expect(JSON.parse(described.stdout)).toMatchObject([
      { groupId: "projector", offsets: [{ topic: "t", currentOffset: 2, lag: 1 }] },
    ]);
    await admin.setOffsets({ groupId: "projector", topic: "t", partitions: [{ partition: 0, offset: "0" }] });
    expect((await log.position("projector")).offset).toBe(0);
    await admin.disconnect();
  });

  test("is refused while consumers are members of the group of its name", async () => {
    const dir = newFolder();
    await using broker = await startBroker({ dir, port: 0, flush: "os" });
    await using log = await openLog({ dir, topic: "t" });
    await append(log, "a");
    const consumer = clientOf(broker).consumer({ groupId: "workers" });
    await consumer.connect();
    await consumer.subscribe({ topic: "t", fromBeginning: true });
    const { promise: hasRead, resolve } = Promise.withResolvers<void>();
    await consumer.run({ autoCommit: false, eachMessage: async () => resolve() });
    await hasRead;
    const position = await log.position("workers");
    const refusal = await position.save(1).catch((error: Error) => error);
    expect(refusal).toMatchObject({ name: "KafkaError", code: "UNKNOWN_MEMBER_ID" });
    expect((refusal as Error).message).toContain("take another name");
    expect(position.offset).toBe(0);
    await consumer.disconnect();
  });

  test("does not expire as the offsets of idle groups do", async () => {
    const dir = newFolder();
    await using log = await openLog({ dir, topic: "t", flush: "os" });
    await append(log, "a");
    await (await log.position("p")).save(1);
    await using offsets = await openLog({ dir, topic: OFFSETS_TOPIC.name, partition: partitionOfKey("p", 50) });
    const [stored] = await Array.fromAsync(offsets.read());
    const { value } = offsetsDecoder()(stored!.key!, stored!.value!);
    const { expireTimestamp } = JSON.parse(value!).data;
    expect(Number(expireTimestamp)).toBeGreaterThan(Date.now() + 100 * 365 * 86_400_000);
  });

  test("wants a name, an offset that can be read, and a log that is open and its own", async () => {
    const dir = newFolder();
    const log = await openLog({ dir, topic: "t", flush: "os" });
    await append(log, "a");
    expect(await codeOf(log.position(""))).toBe("USAGE");
    const position = await log.position("p");
    for (const next of [-1, 2, 0.5, Number.NaN]) expect(await codeOf(position.save(next))).toBe("USAGE");
    const saved = position.save(1);
    await log.close();
    await saved;
    expect(await codeOf(position.save(1))).toBe("NOT_LEADER_OR_FOLLOWER");
    expect(await codeOf(log.position("p"))).toBe("NOT_LEADER_OR_FOLLOWER");
    await using reader = await openLog({ dir, topic: "t", readOnly: true });
    const refused = reader.position("p").catch((error: unknown) => String(error));
    expect(await refused).toEndWith("with readOnly a log only reads records: open t-0 without it");
    expect(await codeOf(reader.deleteBefore(1))).toBe("USAGE");
  });
});

describe("deleteBefore", () => {
  test("moves the beginning, also for the next who opens the log", async () => {
    const dir = newFolder();
    {
      await using log = await openLog({ dir, topic: "t" });
      await append(log, "a", "b", "c");
      expect(await log.deleteBefore(2)).toBe(2 as never);
      expect(await log.deleteBefore(1)).toBe(2 as never);
      expect(await codeOf(log.read({ from: 1 }).next())).toBe("OFFSET_OUT_OF_RANGE");
      expect(await codeOf(log.deleteBefore(4))).toBe("OFFSET_OUT_OF_RANGE");
      expect(await codeOf(log.deleteBefore(-1))).toBe("USAGE");
    }
    await using log = await openLog({ dir, topic: "t" });
    expect(await values(log.read())).toEqual(["c"]);
    expect((await log.position("new")).offset).toBe(2);
  });

  test.each([
    ["t", "compact", "POLICY_VIOLATION"],
    ["t", "compact,delete", "nothing"],
    ["t", "", "nothing"],
    ["__remote_log_metadata", "delete", "INVALID_TOPIC_EXCEPTION"],
    ["__consumer_offsets", "delete", "INVALID_TOPIC_EXCEPTION"],
  ])("in topic %s with cleanup.policy %p answers as a broker does: %s", async (topic, policy, code) => {
    await using log = await openLog({ dir: newFolder(), topic, flush: "os", config: { "cleanup.policy": policy } });
    await log.append({ key: "k", value: "v" });
    expect(await codeOf(log.deleteBefore(1))).toBe(code);
  });
});

test("an array is one batch: more than one may hold is refused whole, with the limit and what to do", async () => {
  await using log = await openLog({
    dir: newFolder(),
    topic: "t",
    flush: "os",
    config: { "max.message.bytes": 5_000 },
  });
  const records = Array.from({ length: 100 }, () => ({ value: "x".repeat(100) }));
  const refusal = await log.append(records).catch((error: Error) => error);
  expect(refusal).toMatchObject({ code: "MESSAGE_TOO_LARGE" });
  expect((refusal as Error).message).toMatch(/max\.message\.bytes, 5000: append less at a time/);
  expect(log.logEndOffset).toBe(0 as never);
  await log.append(records, { compression: "zstd" });
  expect(log.logEndOffset).toBe(100 as never);
});
