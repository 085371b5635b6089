/**
 * The power goes at every point of a journal's life - made, written, turned, made void, removed, replayed -
 * while many logs share it, and again during the replay: what was acknowledged is there, a topic that took
 * the place of a deleted one has nothing of it, and a clean stop leaves no journal.
 */
import { expect, test } from "bun:test";
import type { Uuid } from "../../../engine/core/base/uuid.ts";
import type { Disk } from "../../../engine/io/disk.ts";
import { checkDirectory } from "../../../engine/tools/inspect/check.ts";
import { JOURNAL_DIRECTORY } from "../../../engine/storage/log/directory_names.ts";
import type { Log } from "../../../engine/storage/log/log.ts";
import type { LogConfig } from "../../../engine/core/config/log_config.ts";
import { LOG_CONFIG_DEFAULTS } from "../../../engine/core/config/log_config.ts";
import { crashVariants, enumerateCrashes } from "../../support/crash_states.ts";
import { hasJournalEntries } from "../../support/journal_entries.ts";
import { DATA, formattedDisk, openDirectory, topicIdOf } from "../../support/directory_harness.ts";
import type { OpenedDirectory } from "../../support/directory_harness.ts";
import {
  EAGER_JOURNAL,
  appended,
  batchOfSize,
  codecs,
  makeBatch,
  microtasks,
  readValues,
} from "../../support/log_harness.ts";
import type { SimulatedDisk } from "../../support/simulated/disk_simulated.ts";

interface Model {
  /** By topic, in order. */
  readonly sent: Record<string, string[]>;
  /** How many of them were acknowledged. */
  readonly acknowledged: Record<string, number>;
  /** Null while it is being replaced. */
  reborn: Uuid | null;
}

const CONFIG: LogConfig = { ...LOG_CONFIG_DEFAULTS, flushMode: "commit", segmentBytes: 9_000 };
const TOPICS = ["a", "b", "c"];
const FIRST = topicIdOf("first");
const SECOND = topicIdOf("second");

const open = (disk: Disk) => openDirectory({ disk, journal: EAGER_JOURNAL });

/** As a serving node, which holds the tails of its segments in memory. */
function openServing(disk: Disk): OpenedDirectory {
  const opened = open(disk);
  (disk as SimulatedDisk).whileWorking = () => null;
  disk.useThreads(() => null);
  return opened;
}

const hasJournal = (disk: Disk) => disk.isDirectory(`${DATA}/${JOURNAL_DIRECTORY}`);

function logsOf({ directory }: OpenedDirectory, reborn: Uuid): Map<string, Log> {
  const logs = new Map(TOPICS.map((topic) => [topic, directory.openLog(topic, 0, topicIdOf(topic), CONFIG)]));
  return logs.set("reborn", directory.openLog("reborn", 0, reborn, CONFIG));
}

/** One record for each log in one turn: they share a sync. */
async function round(opened: OpenedDirectory, model: Model, logs: Map<string, Log>, value: string): Promise<void> {
  const pending = [...logs].map(async ([topic, log]) => {
    const count = (model.sent[topic] ??= []).push(`${topic} ${value}`);
    await appended(log, makeBatch([`${topic} ${value}`.padEnd(300, ".")])).settled;
    model.acknowledged[topic] = count;
  });
  opened.clock.endTick();
  await Promise.all(pending);
}

async function workload(disk: Disk, model: Model, start: typeof open): Promise<void> {
  const opened = start(disk);
  let logs = logsOf(opened, FIRST);
  const old = new Map([...logs].filter(([topic]) => topic !== "reborn"));
  for (let number = 0; number < 12; number++) await round(opened, model, old, `1-${number}`);
  // So late that the journal still has all of it when the other topic of that name begins.
  for (let number = 12; number < 15; number++) await round(opened, model, logs, `1-${number}`);
  expect(hasJournal(disk)).toBe(true);

  model.reborn = null;
  model.sent["reborn"] = [];
  model.acknowledged["reborn"] = 0;
  logs.get("reborn")!.discard();
  opened.directory.removal.deleteLogs("reborn", [0]);
  await opened.directory.removal.deletionsDone();
  logs = logsOf(opened, SECOND);
  model.reborn = SECOND;
  for (let number = 0; number < 3; number++) await round(opened, model, logs, `2-${number}`);
  const { settled } = appended(logs.get("a")!, batchOfSize(5_000)); // goes its own way
  await round(opened, model, logs, "beside a large one");
  await settled;

  for (let look = 0; look < 3; look++) {
    opened.clock.advance(1_000);
    await microtasks();
  }
  expect(hasJournalEntries(disk)).toBe(false);
  await round(opened, model, logs, "after a rest");
  expect(hasJournalEntries(disk)).toBe(true);
  expect(await opened.directory.close()).toBe(true);
  expect(hasJournal(disk)).toBe(false);

  const second = start(disk);
  logs = logsOf(second, SECOND);
  for (let number = 0; number < 6; number++) await round(second, model, logs, `3-${number}`);
}

async function verify(opened: OpenedDirectory, model: Model, disk: Disk): Promise<void> {
  expect(hasJournal(disk)).toBe(false);
  const logs = logsOf(opened, model.reborn ?? SECOND);
  for (const [topic, log] of logs) {
    const found = readValues(log).map((value) => value.replaceAll(".", "")).filter((value) => value !== "");
    expect([topic, found]).toEqual([topic, (model.sent[topic] ?? []).slice(0, found.length)]);
    expect(found.length).toBeGreaterThanOrEqual(model.acknowledged[topic] ?? 0);
  }
  await round(opened, structuredClone(model), logs, "after the crash");
  expect(await opened.directory.close()).toBe(true);
  const problems = checkDirectory(disk, DATA, { codecs }).map(({ path, message }) => `${path}: ${message}`);
  expect(problems.filter((problem) => !problem.includes("-stray: not in use"))).toEqual([]);
}

test.each([["embedded", open], ["serving", openServing]])("a power cut at every point of a journal's life, %s", async (_, start) => {
  const report = await enumerateCrashes<Model, OpenedDirectory>({
    makeDisk: formattedDisk,
    makeModel: () => ({ sent: {}, acknowledged: {}, reborn: FIRST }),
    copyModel: (model) => structuredClone(model),
    workload: (disk, model) => workload(disk, model, start),
    recover: open,
    verify,
    variants: crashVariants(5, 3),
    variantsPerPoint: 2,
    againEvery: 13,
  });
  expect(report.points).toBeGreaterThan(200);
  expect(report.crashesDuringRecovery).toBeGreaterThan(50);
}, 300_000);
