import { expect, test } from "bun:test";
import { LOG_CONFIG_DEFAULTS } from "../../../../engine/core/config/log_config.ts";
import { DiskFault } from "../../../../engine/core/model/errors.ts";
import type { SimulatedDisk } from "../../../support/simulated/disk_simulated.ts";
import type { JournalSettings } from "../../../../engine/storage/journal/journal.ts";
import { PAGE_BYTES } from "../../../../engine/storage/journal/journal_format.ts";
import { JournalReader } from "../../../../engine/storage/journal/journal_reader.ts";
import { journaledRuns } from "../../../../engine/storage/journal/journaled_runs.ts";
import { ReadOnlyLog } from "../../../../engine/storage/log/read_only_log.ts";
import { DATA, RecordingLogger, formattedDisk, openDirectory, topicIdOf } from "../../../support/directory_harness.ts";
import {
  EAGER_JOURNAL,
  appended,
  codecs,
  makeBatch,
  microtasks,
  outcomeOf,
  readValues,
} from "../../../support/log_harness.ts";
import { ReceiptWriter, readReceipts } from "../../../../engine/storage/journal/receipts.ts";
import { hasJournalEntries } from "../../../support/journal_entries.ts";
import { ReceiveBuffer } from "../../../support/simulated/receive_buffers.ts";

const COMMIT = { flushMode: "commit" } as const;
const SEGMENT = `${DATA}/t-0/00000000000000000000.log`;
const JOURNAL = `${DATA}/millrace.journal`;
const LARGE = { ...EAGER_JOURNAL, entryBytesMax: 128 * 1024, fileBytes: 8 << 20, fileBytesMax: 8 << 20 };

/** A log of a serving node whose next append goes to the journal. */
async function world(settings: Partial<JournalSettings> = {}, topic = "t") {
  const disk = formattedDisk();
  const opened = openDirectory({ disk, journal: { ...LARGE, ...settings } });
  disk.whileWorking = () => null;
  disk.useThreads();
  const log = opened.log(topic, 0, COMMIT);
  const sent: string[] = [];
  const send = async (bytes = 10) => {
    const value = `${sent.length}`.padEnd(bytes, ".");
    const { settled } = appended(log, makeBatch([value]));
    opened.clock.endTick();
    await settled;
    sent.push(value);
  };
  /** The socket's loan ends with the acknowledgement. */
  const receive = async (bytes: number) => {
    const value = `${sent.length}`.padEnd(bytes, ".");
    const buffer = new ReceiveBuffer(makeBatch([value]));
    const { settled } = appended(log, buffer.bytes);
    opened.clock.endTick();
    await settled;
    buffer.unpin();
    sent.push(value);
    return buffer;
  };
  await send();
  await send();
  const writes = { count: 0, areRefused: false };
  disk.plan = ({ kind, path }) => {
    if (kind !== "write" || !path.endsWith(".log")) return "go";
    writes.count++;
    return writes.areRefused ? "ENOSPC" : "go";
  };
  const pass = async (ms: number) => {
    for (let left = ms; left > 0; left -= 100) {
      opened.clock.advance(100);
      await microtasks();
    }
  };
  return { ...opened, disk, log, pass, receive, send, sent, writes };
}

const valuesOn = (disk: SimulatedDisk) => readValues(openDirectory({ disk }).log("t", 0, COMMIT));

/** Returns the values that Kafka would find, since it does not read the journal. */
function valuesWithoutJournal(disk: SimulatedDisk): string[] {
  disk.removeTree(JOURNAL);
  return valuesOn(disk);
}

test("a batch is acknowledged and readable without a write to its segment, and survives kill -9 and a power cut", async () => {
  const { disk, log, send, sent, writes } = await world();
  for (const bytes of [10, 40_000, 100_000, 10]) await send(bytes);
  expect(writes.count).toBe(0);
  expect(readValues(log)).toEqual(sent);
  expect(valuesOn(disk.kill())).toEqual(sent);
  expect(valuesOn(disk.crash({}))).toEqual(sent);
});

test("the segment follows in pieces of 1 MiB, and has the rest after 200 ms", async () => {
  const { disk, log, pass, send, sent, writes } = await world();
  for (let count = 0; count < 25; count++) await send(100_000);
  expect(writes.count).toBe(2);
  expect(readValues(log)).toEqual(sent);
  await pass(200);
  expect(writes.count).toBe(3);
  expect(valuesWithoutJournal(disk.kill())).toEqual(sent);
});

test("an idle journal forgets its entries only when the segment is durable", async () => {
  const { disk, pass, send, sent } = await world({ idleMs: 10 });
  await send();
  await pass(100);
  await microtasks();
  expect(hasJournalEntries(disk)).toBe(false);
  expect(valuesWithoutJournal(disk.crash({}))).toEqual(sent);
});

test.each([
  ["without memory", { heldBytesMax: 0 }, "t"],
  ["in an internal topic", {}, "__t"],
])("%s, each batch is written before its ack", async (_, settings, topic) => {
  const { send, writes } = await world(settings, topic);
  await send();
  expect(writes.count).toBe(1);
});

test("a change to flush.mode=os acknowledges nothing that is only in memory", async () => {
  const { clock, disk, log } = await world();
  disk.holdSyncs = true;
  const { settled } = appended(log, makeBatch(["x".repeat(20_000)]));
  log.configure({ ...LOG_CONFIG_DEFAULTS, flushMode: "os" });
  clock.endTick();
  expect(await outcomeOf(settled)).toBe("pending");
  disk.releaseSyncs();
  await settled;
});

test("a directory that is set aside has all its records", async () => {
  const { directory, disk, send, sent } = await world();
  await send();
  directory.removal.setAside("t", 0);
  disk.rename(`${DATA}/${disk.list(DATA).find((name) => name.endsWith("-stray"))}`, `${DATA}/t-0`);
  expect(valuesWithoutJournal(disk.kill())).toEqual(sent);
});

test("while the segment refuses held records, they stay readable and new ones are rejected", async () => {
  const { directory, disk, log, pass, send, sent, writes } = await world();
  await send(5_000);
  writes.areRefused = true;
  await pass(5_000);
  expect([...directory.problems()]).toMatchObject([{ kind: "segment_not_written", path: SEGMENT }]);
  expect(await outcomeOf(send())).toBeInstanceOf(DiskFault);
  expect(readValues(log)).toEqual(sent);
  expect(valuesOn(disk.crash({}))).toEqual(sent);
  writes.areRefused = false;
  await send();
  expect([...directory.problems()]).toEqual([]);
  await pass(3_000);
  expect([disk.fault, hasJournalEntries(disk)]).toEqual([null, false]);
  expect(valuesOn(disk.crash({}))).toEqual(sent);
});

test("after 30 s of that the disk has failed, and the journal stays for the next start", async () => {
  const { directory, disk, log, pass, send, sent, writes } = await world();
  await send(5_000);
  writes.areRefused = true;
  await pass(31_000);
  expect(disk.fault).toMatchObject({ path: SEGMENT, systemCode: "ENOSPC" });
  expect(readValues(log)).toEqual(sent);
  expect(await directory.close()).toBe(false);
  expect(valuesOn(disk.kill())).toEqual(sent);
});

test("a read-only log opens with all that was acknowledged, and goes on in the file", async () => {
  const { disk, log, pass, send } = await world();
  await send(40_000);
  await send();
  const place = { disk, codecs, dir: DATA, topic: "t", partition: 0, topicId: topicIdOf("t") };
  expect<number>(new ReadOnlyLog(place).logEndOffset).toBe(2);
  const reader = new ReadOnlyLog({ ...place, journaled: journaledRuns(disk, DATA, "t-0/") });
  reader.refresh();
  expect(reader.logEndOffset).toBe(log.logEndOffset);
  await send();
  await pass(200);
  reader.refresh();
  expect(reader.logEndOffset).toBe(log.logEndOffset);
});

test("kill -9 finds no part of a batch in the segment", async () => {
  const { disk, send, writes } = await world({ heldBytesMax: 256 * 1024 });
  while (writes.count === 0) await send(20_000);
  const killed = disk.kill();
  killed.removeTree(JOURNAL);
  const bytes = killed.readAll(SEGMENT)!;
  const { activeBytes } = openDirectory({ disk: killed }).log("t", 0, COMMIT);
  expect(bytes.subarray(activeBytes).some((byte) => byte !== 0)).toBe(false);
});

test("no blocks are reserved for a tail while the disk is short of space", async () => {
  const { directory, disk, log, send } = await world();
  disk.freeBytes = () => 200 << 20;
  directory.space.look();
  await send(100_000);
  expect(disk.fileSize(SEGMENT)).toBe(log.activeBytes);
});

test("a replay knows a log by its records when partition.metadata was removed", async () => {
  const { disk, send, sent } = await world();
  await send();
  const killed = disk.kill();
  killed.remove(`${DATA}/t-0/partition.metadata`);
  expect(valuesOn(killed)).toEqual(sent);
});

test.each([
  ["an entry of the first block", 100],
  ["the magic of the first block", 0],
  ["the length of the first block", 33],
  ["the generation of the first block", 15],
  ["the key of the first block", 20],
  ["the magic of a later block", PAGE_BYTES],
  ["the key of a later block", PAGE_BYTES + 20],
])("a replay goes on behind corruption in %s, and warns of it", async (_, position) => {
  const { disk, pass, send, sent } = await world();
  await send();
  await pass(200);
  await send();
  const killed = disk.kill();
  const logger = new RecordingLogger();
  killed.flip(`${JOURNAL}/0`, position, 1);
  expect(readValues(openDirectory({ disk: killed, logger }).log("t", 0, COMMIT))).toEqual(sent);
  expect(logger.lines.join()).toContain("warn the journal has corrupt blocks");
});

test("a replay takes nothing from an earlier generation behind a torn first block", async () => {
  const { disk, send } = await world();
  await send();
  await send();
  const killed = disk.kill();
  expect(new JournalReader(killed, `${JOURNAL}/0`).generation).toBe(1);
  // The next use of the file has another generation, and so another checksum.
  for (const position of [4, 15]) killed.flip(`${JOURNAL}/0`, position, 1);
  const { use } = readReceipts(killed, `${JOURNAL}/0`)!;
  await new ReceiptWriter(killed, `${JOURNAL}/0`).begin({ ...use, generation: 3 });
  expect([...new JournalReader(killed, `${JOURNAL}/0`).entries()]).toEqual([]);
  killed.remove(`${JOURNAL}/0.receipts`);
  expect([...new JournalReader(killed, `${JOURNAL}/0`).entries()]).toEqual([]);
});

test("a replay warns when the first header is destroyed", async () => {
  const { disk } = await world();
  const killed = disk.kill();
  const logger = new RecordingLogger();
  killed.file(`${JOURNAL}/0`).write([new Uint8Array(512).fill(7)], 0);
  openDirectory({ disk: killed, logger });
  expect(logger.lines.join()).toContain("warn the journal has corrupt blocks");
});

test("recovery counts the torn bytes that it truncates, and not the space reserved behind them", async () => {
  const { disk, log, pass, send } = await world();
  await send(40_000);
  await pass(200);
  const killed = disk.kill();
  killed.file(SEGMENT).write([new Uint8Array(30).fill(7)], log.activeBytes);
  expect(openDirectory({ disk: killed }).log("t", 0, COMMIT).recovery.truncatedBytes).toBe(30);
});

test("a read-only log refuses a segment that a power cut has left shorter than the journal", async () => {
  const { disk: before, send } = await world();
  await send(40_000);
  const disk = before.crash({});
  const place = { disk, codecs, dir: DATA, topic: "t", partition: 0, topicId: topicIdOf("t") };
  expect(() => new ReadOnlyLog({ ...place, journaled: journaledRuns(disk, DATA) })).toThrow("millrace recover");
});

test("a large batch stays in its receive buffer until the segment has it, and a small one is copied", async () => {
  const { disk, log, pass, receive, sent } = await world();
  const buffers = [await receive(10_000), await receive(100), await receive(50_000)];
  expect(buffers.map(({ pins }) => pins)).toEqual([1, 0, 1]);
  expect(readValues(log)).toEqual(sent);
  expect(valuesOn(disk.crash({}))).toEqual(sent);
  await pass(200);
  expect(buffers.map(({ pins }) => pins)).toEqual([0, 0, 0]);
  expect(valuesWithoutJournal(disk.kill())).toEqual(sent);
});

test("while the segment refuses writes, pins stay within their budget and later batches are copied", async () => {
  const { disk, log, pass, receive, sent, writes } = await world({ pinnedBytesMax: 35_000 });
  writes.areRefused = true;
  const buffers = [];
  for (let count = 0; count < 8; count++) buffers.push(await receive(10_000).catch(() => null));
  expect(buffers.filter((buffer) => buffer?.pins === 1).length).toBeWithin(1, 4);
  expect(readValues(log)).toEqual(sent);
  writes.areRefused = false;
  await pass(400);
  expect(buffers.filter((buffer) => buffer?.pins === 1)).toEqual([]);
  expect(valuesWithoutJournal(disk.kill())).toEqual(sent);
});

test("pins are released early, before they use up their budget", async () => {
  const { log, receive, sent } = await world({ pinnedBytesMax: 100_000 });
  for (let count = 0; count < 30; count++) expect((await receive(10_000)).pins).toBe(1);
  expect(readValues(log)).toEqual(sent);
});
