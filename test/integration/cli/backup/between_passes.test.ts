/** The broker writes just after the backup's point in time, so only some of the copied logs have the change. */
import { expect, setDefaultTimeout, test } from "bun:test";
import { cpSync, readdirSync, renameSync, rmSync } from "node:fs";
import { openDatabase, restoreDatabase } from "../../../../engine/embed/index.ts";
import { LiveNode } from "../../../../engine/tools/backup/live_node.ts";
import { takeBackup } from "../../../../engine/tools/backup/take_backup.ts";
import { withBackups } from "../../../../engine/cli/backup/backup_tools.ts";
import { SystemClock } from "../../../../engine/io/clock.ts";
import { systemDisk } from "../../../../engine/io/system/disk_system.ts";
import { until } from "../../../support/broker/harness.ts";
import { transactionsIn } from "../../../support/kafka_transactions.ts";
import { producerAt } from "../../../support/testing/clients.ts";
import { SILENT, moment, newPaths, restored, startNode } from "../../../support/backup/world.ts";

setDefaultTimeout(180_000);
const path = newPaths();

async function commit(dir: string, value: string, compacts: boolean): Promise<void> {
  const t = { partitions: 2, config: { "cleanup.policy": "compact" } };
  await using node = await startNode(dir, { t }, { "log.cleaner.backoff.ms": 10 });
  await using producer = await producerAt(node.brokers, { transactionalId: "id" });
  const transaction = await producer.transaction();
  await transaction.send({ topic: "t", messages: [0, 1].map((partition) => ({ partition, key: "k", value })) });
  await transaction.commit();
  await until(() => node.values("t").filter((one) => one === value).length === 2, "the markers");
  if (!compacts) return;
  for (const index of [0, 1]) await node.partition("t", index).log.roll();
  await until(() => node.values("t").length === 2, "compaction");
}

test.each([
  { what: "a commit that one partition lacks is left out", compacts: false, lagging: "t-0", value: "early" },
  { what: "a compaction moves the time", compacts: true, lagging: "", value: "late" },
])("$what", async ({ compacts, lagging, value }) => {
  const dir = path();
  const later = path();
  const backups = path();
  await commit(dir, "early", false);
  const times = [await moment()];
  cpSync(dir, later, { recursive: true });
  await commit(later, "late", compacts);
  const clock = Object.assign(new SystemClock(), {
    wallMs() {
      for (const name of times.length === 0
        ? []
        : readdirSync(later).filter((one) => one !== lagging && !one.startsWith("recovery-point"))) {
        rmSync(`${dir}/${name}`, { recursive: true, force: true });
        cpSync(`${later}/${name}`, `${dir}/${name}`, { recursive: true });
      }
      return times.pop() ?? Date.now();
    },
  });
  const source = new LiveNode(systemDisk({ readOnly: true }), [dir]);
  await withBackups(backups, "write", SILENT, (tools) =>
    takeBackup({ ...tools, clock }, source, { isFull: false, keep: 1 }),
  );
  await using copy = await restored(backups, path());
  expect(copy.values("t")).toEqual([value, value]);
});

test("an atomic write whose fsync spans the backup's time is restored whole", async () => {
  const dir = path();
  const later = path();
  const backups = path();
  const write = async (target: string, value: string) => {
    await using db = await openDatabase(target);
    const topic = await db.topic("t", { partitions: 2, values: "text" });
    await db.atomic().append(topic, { value }, { partition: 0 }).append(topic, { value }, { partition: 1 }).commit();
  };
  await write(dir, "early");
  cpSync(dir, later, { recursive: true });
  await write(later, "late");
  const source = new LiveNode(systemDisk({ readOnly: true }), [dir]);
  // Each pass reads the checkpoints at its start and at its end, and the log starts are read before the second.
  const checkpoints = source.checkpoints.bind(source);
  const arrivals = [[], [], [], ["t-1"], ["t-0"]];
  source.checkpoints = () => {
    for (const name of arrivals.shift() ?? []) cpSync(`${later}/${name}`, `${dir}/${name}`, { recursive: true });
    return checkpoints();
  };
  await withBackups(backups, "write", SILENT, (tools) => takeBackup(tools, source, { isFull: false, keep: 1 }));
  await using copy = await restored(backups, path());
  expect(copy.values("t")).toEqual(["early", "late", "early", "late"]);
});

test.each([
  ["within a segment", 1, false, ["1", "2", "3"]],
  ["with their segment", 3, true, ["1", "2", "3"]],
  ["by a rewrite of their segment, which moves the time", 2, true, ["3"]],
] as const)("records that are deleted after the backup's time: %s", async (_, offset, frees, kept) => {
  const dir = path();
  const later = path();
  const backups = path();
  {
    await using db = await openDatabase(dir);
    for (const value of [1, 2, 3]) await (await db.topic("t")).append({ key: "k".repeat(999), value });
  }
  cpSync(dir, later, { recursive: true });
  {
    await using db = await openDatabase(later);
    const topic = await db.topic("t");
    await topic.deleteBefore(offset);
    if (frees) await topic.cleanUp();
  }
  const changed = ["t-0", "log-start-offset-checkpoint"];
  const wallMs = () => {
    for (const name of changed.splice(0)) {
      rmSync(`${dir}/${name}`, { recursive: true });
      cpSync(`${later}/${name}`, `${dir}/${name}`, { recursive: true });
    }
    return Date.now();
  };
  const clock = Object.assign(new SystemClock(), { wallMs });
  const source = new LiveNode(systemDisk({ readOnly: true }), [dir]);
  await withBackups(backups, "write", SILENT, (tools) =>
    takeBackup({ ...tools, clock }, source, { isFull: false, keep: 1 }),
  );
  await using copy = await restored(backups, path());
  expect(copy.values("t")).toEqual([...kept]);
});

test("a position behind aborted records resumes if their segment is removed after the backup's time", async () => {
  const dir = path();
  const later = path();
  const backups = path();
  const copy = path();
  {
    await using db = await openDatabase(dir);
    const topic = await db.topic("t");
    await (await topic.position("p")).save(await topic.append({ value: 1 }));
    await using client = await transactionsIn(dir);
    await (await client.begin(["aborted"])).abort();
    await until(() => topic.endOffset() === 3, "the marker");
    await topic.deleteBefore(3);
  }
  cpSync(dir, later, { recursive: true });
  {
    await using db = await openDatabase(later);
    await (await db.topic("t")).cleanUp();
  }
  const changed = ["t-0"];
  const wallMs = () => {
    for (const name of changed.splice(0)) {
      expect(readdirSync(`${dir}/${name}`)).not.toContain("millrace.skipped");
      rmSync(`${dir}/${name}`, { recursive: true });
      cpSync(`${later}/${name}`, `${dir}/${name}`, { recursive: true });
    }
    return Date.now();
  };
  const clock = Object.assign(new SystemClock(), { wallMs });
  const source = new LiveNode(systemDisk({ readOnly: true }), [dir]);
  await withBackups(backups, "write", SILENT, (tools) =>
    takeBackup({ ...tools, clock }, source, { isFull: false, keep: 1 }),
  );
  await restoreDatabase(backups, copy);
  await using db = await openDatabase(copy);
  const topic = await db.topic("t");
  expect(await Array.fromAsync(topic.read({ from: await topic.position("p") }))).toEqual([]);
});

test.each([
  ["records", "t-0: offsets 30 to 32 were deleted during the backup"],
  ["a topic", "topic d10 was deleted during the backup, and is left out"],
])("a backup that loses every race with the deletion of %s says what it lacks", async (what, loss) => {
  const dir = path();
  const live = path();
  const backups = path();
  const record = { value: "x".repeat(999) };
  const rounds = Array.from({ length: 11 }, (_, round) => round);
  {
    await using db = await openDatabase(live, { flush: "os" });
    for (const round of rounds) await (await db.topic(`d${round}`)).append({ value: round });
    await (await db.topic("t")).append(record);
  }
  cpSync(live, dir, { recursive: true });
  const stages: string[] = [];
  for (const round of rounds) {
    {
      await using db = await openDatabase(live, { flush: "os" });
      const topic = await db.topic("t");
      await topic.append([record, record]);
      const { offset } = await topic.append(record);
      // A segment that is mostly deleted is rewritten, so the previous pass cannot supply its front.
      if (what === "records") await topic.deleteBefore(offset).then(() => topic.cleanUp());
      else await db.deleteTopic(`d${round}`);
    }
    stages.push(path());
    cpSync(live, stages.at(-1)!, { recursive: true });
  }
  const wallMs = () => {
    // The old files stay, so that no new one gets the inode of one.
    renameSync(dir, path());
    renameSync(stages.shift()!, dir);
    return Date.now();
  };
  const clock = Object.assign(new SystemClock(), { wallMs });
  const source = new LiveNode(systemDisk({ readOnly: true }), [dir]);
  await withBackups(backups, "write", SILENT, (tools) =>
    takeBackup({ ...tools, clock }, source, { isFull: false, keep: 1 }),
  );
  expect(stages).toEqual([]);
  await expect(restoreDatabase(backups, path())).rejects.toThrow(loss);
  expect((await restoreDatabase(backups, path(), { force: true })).warnings).toEqual([loss]);
});
