/** A data directory reports each problem for as long as it persists. */
import { expect, test } from "bun:test";
import type { PartitionSource } from "../../../../engine/storage/directory/directory_upkeep.ts";
import { LOG_CONFIG_DEFAULTS } from "../../../../engine/core/config/log_config.ts";
import { DATA, formattedDisk, openDirectory, topicIdOf } from "../../../support/directory_harness.ts";
import type { OpenedDirectory } from "../../../support/directory_harness.ts";
import { appended, makeBatch, microtasks } from "../../../support/log_harness.ts";

const SOURCE: PartitionSource = {
  describe: (topic) => ({ topicId: topicIdOf(topic), config: LOG_CONFIG_DEFAULTS }),
  highWatermarkOf: (log) => log.stableOffset,
};

async function append(opened: OpenedDirectory, value: string): Promise<void> {
  const { settled } = appended(opened.log("a"), makeBatch([value]));
  opened.clock.endTick();
  await settled;
}

async function pass(opened: OpenedDirectory, ms: number): Promise<string[]> {
  opened.clock.advance(ms);
  await microtasks();
  return [...opened.directory.problems()].map(({ kind, reason }) => `${kind}: ${reason}`);
}

test("a checkpoint that cannot be written is a problem until it is", async () => {
  const disk = formattedDisk();
  const opened = openDirectory({ disk });
  opened.directory.start(SOURCE);
  await append(opened, "one");
  disk.plan = ({ path }) => (path.includes("replication-offset-checkpoint") ? "ENOSPC" : "go");
  expect(await pass(opened, 5_000)).toEqual([expect.stringMatching(/^checkpoint_not_written: .*ENOSPC$/)]);
  disk.plan = null;
  expect(await pass(opened, 5_000)).toEqual([]);
  await opened.directory.close();
});

test("a log that recovery could not open is unreadable until somebody opens it", async () => {
  const disk = formattedDisk();
  await append(openDirectory({ disk }), "one");
  const killed = disk.kill();
  killed.planRead = (path) => (path.includes("/a-0/") ? "EACCES" : null);
  const opened = openDirectory({ disk: killed });
  opened.directory.start(SOURCE);
  expect(await pass(opened, 0)).toEqual([expect.stringMatching(/^partition_unreadable: .*EACCES$/)]);
  killed.planRead = null;
  opened.log("a");
  expect(await pass(opened, 0)).toEqual([]);
  await opened.directory.close();
});

test("a log that retention cannot look at is a problem until the next look", async () => {
  const disk = formattedDisk();
  const first = openDirectory({ disk });
  await append(first, "one");
  await first.directory.close();
  disk.planRead = (path) => (path.includes("/a-0/") ? "EACCES" : null);
  const opened = openDirectory({ disk });
  opened.directory.start(SOURCE);
  expect(await pass(opened, 30_000)).toEqual([expect.stringMatching(/^upkeep_failed: retention: .*EACCES$/)]);
  disk.planRead = null;
  expect(await pass(opened, 300_000)).toEqual([]);
  await opened.directory.close();
  expect(disk.exists(`${DATA}/.kafka_cleanshutdown`)).toBe(true);
});
