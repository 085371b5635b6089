/** What compaction decides without touching a file: which log, which part, which segments, which records. */
import { describe, expect, test } from "bun:test";
import { SipHash128 } from "../../../../engine/core/base/sip_hash.ts";
import { groupSegments } from "../../../../engine/storage/cleaner/clean_groups.ts";
import { MAP_SLOT_BYTES, OffsetMap } from "../../../../engine/storage/cleaner/clean_offset_map.ts";
import { judgeBatch, keepsRecord } from "../../../../engine/storage/cleaner/clean_rules.ts";
import type { JudgedBatch, LastOfProducer } from "../../../../engine/storage/cleaner/clean_rules.ts";
import { dirtiestFirst, dirtyRange, isDirtyEnough } from "../../../../engine/storage/cleaner/clean_selection.ts";
import type { SelectedLog } from "../../../../engine/storage/cleaner/clean_selection.ts";
import { CleanedTransactions } from "../../../../engine/storage/cleaner/clean_transactions.ts";
import type { AbortedTransaction } from "../../../../engine/storage/segment/txn_index.ts";
import { LOG_CONFIG_DEFAULTS } from "../../../../engine/core/config/log_config.ts";
import type { LogConfig } from "../../../../engine/core/config/log_config.ts";
import type { Offset, TimestampMs } from "../../../../engine/core/model/offsets.ts";

const NOW = 1_000_000 as TimestampMs;
const at = (offset: number) => offset as Offset;

describe("the dirty part of a log", () => {
  interface Case {
    readonly what: string;
    readonly config?: Partial<LogConfig>;
    /** Base, bytes, newest and first time of each sealed segment. */
    readonly sealed?: readonly (readonly [number, number, number?, number?])[];
    readonly active?: number;
    readonly stable?: number;
    readonly cleaned?: number | null;
    readonly start?: number;
    readonly end?: number;
    readonly found: readonly [from: number, to: number, dirtyBytes: number, ratio: number];
    readonly isWorthIt: boolean;
    readonly isWrong?: boolean;
  }
  const THREE = [[0, 100], [10, 100], [20, 100]] as const;
  const cases: readonly Case[] = [
    { what: "never cleaned: all", found: [0, 30, 300, 1], isWorthIt: true },
    { what: "two thirds clean", cleaned: 20, found: [20, 30, 100, 1 / 3], isWorthIt: false },
    { what: "exactly the ratio is not enough", cleaned: 10, sealed: [[0, 100], [10, 100]], active: 20, found: [10, 20, 100, 0.5], isWorthIt: false },
    { what: "all clean", cleaned: 30, found: [30, 30, 0, 0], isWorthIt: false },
    { what: "all clean, and any dirt would do", cleaned: 30, config: { minCleanableDirtyRatio: 0 }, found: [30, 30, 0, 0], isWorthIt: false },
    { what: "cleaned up to the middle of a segment, which counts on both sides", cleaned: 15, found: [15, 30, 200, 200 / 400], isWorthIt: false },
    { what: "not stable from the middle of a segment on", stable: 25, found: [0, 20, 200, 1], isWorthIt: true },
    { what: "not stable from a segment on", stable: 10, found: [0, 10, 100, 1], isWorthIt: true },
    { what: "nothing is stable", stable: 0, found: [0, 0, 0, 0], isWorthIt: false },
    { what: "nothing is sealed", sealed: [], active: 0, found: [0, 0, 0, 0], isWorthIt: false },
    { what: "too young from a segment on", config: { minCompactionLagMs: 500 }, sealed: [[0, 100, NOW - 900], [10, 100, NOW - 400], [20, 100, NOW - 900]], found: [0, 10, 100, 1], isWorthIt: true },
    { what: "as old as the lag is old enough", config: { minCompactionLagMs: 500 }, sealed: [[0, 100, NOW - 500]], active: 10, found: [0, 10, 100, 1], isWorthIt: true },
    { what: "young segments that are clean do not matter", config: { minCompactionLagMs: 500 }, cleaned: 10, sealed: [[0, 100, NOW], [10, 200, 0]], active: 30, found: [10, 30, 200, 200 / 300], isWorthIt: true },
    { what: "waited too long", config: { maxCompactionLagMs: 500 }, cleaned: 20, sealed: [[0, 100], [10, 100], [20, 100, 0, NOW - 501]], found: [20, 30, 100, 1 / 3], isWorthIt: true },
    { what: "did not wait too long", config: { maxCompactionLagMs: 500 }, cleaned: 20, sealed: [[0, 100], [10, 100], [20, 100, 0, NOW - 500]], found: [20, 30, 100, 1 / 3], isWorthIt: false },
    { what: "no time, no wait", config: { maxCompactionLagMs: 500 }, cleaned: 20, sealed: [[0, 100], [10, 100], [20, 100, 0, -1]], found: [20, 30, 100, 1 / 3], isWorthIt: false },
    { what: "waited too long, but not stable", config: { maxCompactionLagMs: 500 }, stable: 0, sealed: [[0, 100, 0, 1]], active: 10, found: [0, 0, 0, 0], isWorthIt: false },
    { what: "the log starts behind what was cleaned", cleaned: 5, start: 10, sealed: [[10, 100], [20, 100]], found: [10, 30, 200, 1], isWorthIt: true, isWrong: true },
    { what: "the log ends before what was cleaned", cleaned: 99, found: [0, 30, 300, 1], isWorthIt: true, isWrong: true },
    { what: "cleaned into the active segment", cleaned: 33, found: [33, 30, 0, 0], isWorthIt: false },
  ];
  test.each(cases.map((each) => [each.what, each] as const))("%s", (_, each) => {
    const config = { ...LOG_CONFIG_DEFAULTS, ...each.config };
    const log: SelectedLog = {
      config,
      logStartOffset: at(each.start ?? 0),
      logEndOffset: at(each.end ?? 40),
      sealed: (each.sealed ?? THREE).map(([base, bytes, newest = 0, first = 1]) => ({
        baseOffset: at(base),
        sizeBytes: bytes,
        newestMs: () => newest as TimestampMs,
        firstMs: () => first as TimestampMs,
      })),
      activeBase: at(each.active ?? 30),
      stableOffset: at(each.stable ?? 40),
      cleanedUpTo: each.cleaned === undefined || each.cleaned === null ? null : at(each.cleaned),
    };
    const range = dirtyRange(log, NOW);
    const { firstDirtyOffset, endOffset, dirtyBytes, dirtyRatio, isCheckpointWrong } = range;
    expect([firstDirtyOffset, endOffset, dirtyBytes, dirtyRatio] as number[]).toEqual([...each.found]);
    expect(isCheckpointWrong).toBe(each.isWrong ?? false);
    expect(isDirtyEnough(range, config)).toBe(each.isWorthIt);
  });

  test("the dirtiest log comes first, those that are not worth it never", () => {
    const log = (dirtyRatio: number, isOverdue = false) => ({
      config: LOG_CONFIG_DEFAULTS,
      range: { firstDirtyOffset: at(0), endOffset: at(9), stableOffset: at(9), dirtyBytes: 1, dirtyRatio, isOverdue, isCheckpointWrong: false },
    });
    const logs = [log(0.6), log(0.9), log(0.4), log(0.1, true)];
    expect(dirtiestFirst(logs)).toEqual([logs[1]!, logs[0]!, logs[3]!]);
    expect(dirtiestFirst([logs[2]!])).toEqual([]);
    expect(dirtiestFirst([])).toEqual([]);
  });
});

describe("groups of segments", () => {
  const segment = (baseOffset: number, nextOffset: number, sizeBytes: number, indexBytes = 8) => ({
    baseOffset: at(baseOffset),
    nextOffset: at(nextOffset),
    sizeBytes,
    offsetIndexBytes: indexBytes,
    timeIndexBytes: 12,
  });
  const bases = (segments: ReturnType<typeof segment>[]) =>
    groupSegments(segments, { segmentBytes: 100, segmentIndexBytes: 100 })
      .map((group) => group.map((each) => each.baseOffset as number));

  test("take as many as fit into one", () => {
    expect(bases([])).toEqual([]);
    expect(bases([segment(0, 1, 40), segment(1, 2, 40), segment(2, 3, 20), segment(3, 4, 1)])).toEqual([[0, 1, 2], [3]]);
    expect(bases([segment(0, 1, 400), segment(1, 2, 400)])).toEqual([[0], [1]]);
    expect(bases([segment(0, 1, 60), segment(1, 2, 60), segment(2, 3, 40)])).toEqual([[0], [1, 2]]);
  });

  test("end where an index would become too large", () => {
    expect(bases([segment(0, 1, 1, 60), segment(1, 2, 1, 60), segment(2, 3, 1, 40)])).toEqual([[0], [1, 2]]);
  });

  test("end where an offset would be too far from the base, unless there is none", () => {
    const far = 2 ** 31;
    expect(bases([segment(0, 1, 1), segment(1, far + 1, 1)])).toEqual([[0], [1]]);
    expect(bases([segment(0, 1, 1), segment(1, far, 1)])).toEqual([[0, 1]]);
    expect(bases([segment(0, 1, 1), segment(1, far * 2, 0)])).toEqual([[0, 1]]);
  });
});

describe("the fate of a batch", () => {
  const producers = new Map<number, LastOfProducer>([
    [1, { producerEpoch: 0, lastOffset: at(50) }],
    [2, { producerEpoch: 3, lastOffset: at(-1) }],
  ]);
  const rules = {
    nowMs: NOW,
    endOffset: at(100),
    lastOfProducer: (id: number) => producers.get(id),
  };
  const DATA: JudgedBatch = {
    lastOffset: at(20), producerId: -1, producerEpoch: -1, isControl: false, horizonMs: null, mayGo: false,
  };
  const MARKER: JudgedBatch = { ...DATA, producerId: 9, producerEpoch: 0, isControl: true };
  test.each([
    ["D plain data", DATA, "judged", false, false],
    ["A aborted data", { ...DATA, producerId: 9, mayGo: true }, "none", false, false],
    ["A aborted data, however young its horizon", { ...DATA, mayGo: true, horizonMs: NOW + 1 as TimestampMs }, "none", false, false],
    ["C a marker with data", MARKER, "all", false, false],
    ["B a marker without data gets its horizon", { ...MARKER, mayGo: true }, "all", false, true],
    ["B before its horizon", { ...MARKER, mayGo: true, horizonMs: NOW + 1 as TimestampMs }, "all", false, false],
    ["B at its horizon", { ...MARKER, mayGo: true, horizonMs: NOW }, "none", false, false],
    ["B past its horizon, but with data again", { ...MARKER, horizonMs: NOW }, "all", false, false],
    ["E the last of a producer", { ...DATA, producerId: 1, lastOffset: at(50) }, "judged", true, false],
    ["E an older one of it", { ...DATA, producerId: 1, lastOffset: at(49) }, "judged", false, false],
    ["E the last of a producer, aborted", { ...DATA, producerId: 1, lastOffset: at(50), mayGo: true }, "none", true, false],
    ["E of no producer", { ...DATA, lastOffset: at(50) }, "judged", false, false],
    ["F a marker of the latest epoch", { ...MARKER, producerId: 2, producerEpoch: 3, mayGo: true, horizonMs: NOW }, "none", true, false],
    ["F a marker of an older epoch", { ...MARKER, producerId: 2, producerEpoch: 2, mayGo: true, horizonMs: NOW }, "none", false, false],
    ["F data of the latest epoch is not it", { ...DATA, producerId: 2, producerEpoch: 3 }, "judged", false, false],
    ["G the last batch of the part", { ...DATA, lastOffset: at(99) }, "judged", true, false],
    ["G the last but one", { ...DATA, lastOffset: at(98) }, "judged", false, false],
  ] as const)("%s", (_, judged, records, isKeptEmpty, getsHorizon) => {
    expect(judgeBatch(judged, rules)).toEqual({ records, isKeptEmpty, getsHorizon });
  });
});

describe("the fate of a record", () => {
  const record = (offset: number, lastOffsetOfKey: number, hasValue = true, hasKey = true) =>
    ({ offset: at(offset), hasKey, hasValue, lastOffsetOfKey: at(lastOffsetOfKey) });
  test.each([
    ["H beyond the map, whatever it is", record(31, -1, false, false), 0, true],
    ["I without a key", record(30, -1, true, false), null, false],
    ["J a newer one is there", record(10, 20), null, false],
    ["K the newest", record(20, 20), null, true],
    ["K older than the map, and not in it", record(10, -1), null, true],
    ["K the newest, whatever horizon its batch has", record(20, 20), 0, true],
    ["L a delete marker that nobody has seen", record(20, 20, false), null, true],
    ["L before its horizon", record(20, 20, false), NOW + 1, true],
    ["L at its horizon", record(20, 20, false), NOW, false],
    ["L superseded before its horizon", record(20, 25, false), NOW + 1, false],
  ] as const)("%s", (_, judged, horizonMs, stays) => {
    expect(keepsRecord(judged, at(30), horizonMs as TimestampMs | null, NOW)).toBe(stays);
  });
});

describe("transactions under cleaning", () => {
  const abort = (producerId: number, first: number, last: number): AbortedTransaction =>
    ({ producerId, firstOffset: at(first), lastOffset: at(last), lastStableOffset: at(last + 1) });

  test("aborted data goes, its marker only when no data was met", () => {
    const kept: AbortedTransaction[] = [];
    const transactions = new CleanedTransactions((aborted) => kept.push(aborted));
    transactions.expect([abort(1, 10, 20)]);
    expect(transactions.onData(1, at(5), true)).toBe(false); // before it began: committed
    expect(transactions.onControl("commit", 1, at(6))).toBe(false);
    expect(transactions.onData(1, at(12), true)).toBe(true);
    expect(transactions.onData(2, at(13), true)).toBe(false);
    expect(transactions.onData(1, at(14), false)).toBe(false);
    expect(transactions.onControl("abort", 1, at(20))).toBe(false);
    expect(kept).toEqual([abort(1, 10, 20)]);
    expect(transactions.onData(1, at(25), true)).toBe(false);
    expect(transactions.onControl("commit", 2, at(30))).toBe(false);
    expect(transactions.onControl("commit", 2, at(31))).toBe(true); // of a transaction without data
  });

  test("an abort that a first cleaning emptied leaves no entry", () => {
    const kept: AbortedTransaction[] = [];
    const transactions = new CleanedTransactions((aborted) => kept.push(aborted));
    expect(transactions.onControl("abort", 1, at(20))).toBe(true);
    transactions.expect([abort(2, 30, 40)]);
    expect(transactions.onControl("abort", 2, at(40))).toBe(true);
    expect(transactions.onControl("empty", 3, at(41))).toBe(true);
    expect(transactions.onControl("other", 3, at(42))).toBe(false);
    expect(kept).toEqual([]);
  });

  test("one that reaches over segments may be told twice", () => {
    const transactions = new CleanedTransactions();
    transactions.expect([abort(1, 10, 30)]);
    expect(transactions.onData(1, at(12), true)).toBe(true);
    transactions.expect([abort(1, 10, 30), abort(1, 35, 40)]);
    expect(transactions.onControl("abort", 1, at(30))).toBe(false);
    expect(transactions.onData(1, at(36), true)).toBe(true);
    expect(transactions.onControl("abort", 1, at(40))).toBe(false);
    expect(transactions.onData(1, at(50), true)).toBe(false);
  });
});

describe("the offset map", () => {
  const random = { below: (bound: number) => Math.floor(bound * 0.37), uuid: () => "" as never };
  const key = (index: number) => new TextEncoder().encode(`key ${index}`);
  const put = (map: OffsetMap, index: number, offset: number) => map.put(key(index), 0, key(index).length, at(offset));
  const get = (map: OffsetMap, index: number) => map.get(key(index), 0, key(index).length) as number;

  test("knows the last offset of each key, up to its capacity", () => {
    const map = new OffsetMap({ bytesMax: 1 << 20, loadFactor: 0.9, keysMax: 5000, random });
    for (let index = 0; index < 5000; index++) put(map, index, index);
    for (let index = 0; index < 5000; index += 2) put(map, index, 10_000 + index);
    expect(map.size).toBe(5000);
    for (let index = 0; index < 5000; index++) {
      expect(get(map, index)).toBe(index % 2 === 0 ? 10_000 + index : index);
    }
    expect(get(map, 5000)).toBe(-1);
    put(map, 0, 0);
    expect(get(map, 0)).toBe(0);
  });

  test("takes what its keys need, and never more than it may", () => {
    const small = new OffsetMap({ bytesMax: 1 << 30, loadFactor: 0.9, keysMax: 10, random });
    expect(small.sizeBytes).toBeLessThan(16 * 1024);
    expect(small.capacity).toBeGreaterThanOrEqual(10);
    const bounded = new OffsetMap({ bytesMax: 100 * MAP_SLOT_BYTES, loadFactor: 0.9, keysMax: 1e9, random });
    expect(bounded.sizeBytes).toBe(97 * MAP_SLOT_BYTES); // the largest prime
    for (let index = 0; !bounded.isFull; index++) put(bounded, index, index);
    expect(bounded.size).toBe(Math.floor(97 * 0.9));
    for (let index = 0; index < bounded.size; index++) expect(get(bounded, index)).toBe(index);
    expect(get(bounded, 1_000)).toBe(-1);
    const full = new OffsetMap({ bytesMax: 0, loadFactor: 1, keysMax: 1e9, random });
    for (let index = 0; !full.isFull; index++) put(full, index, index);
    expect(get(full, 1_000)).toBe(-1); // ends, though all but one slot is taken
  });

  test("hashes as SipHash-2-4-128 does", () => {
    const hash = new SipHash128(new Uint32Array(Uint8Array.from({ length: 16 }, (_, index) => index).buffer));
    const of = (length: number) => {
      hash.hash(Uint8Array.from({ length: length + 1 }, (_, index) => index - 1), 1, length + 1);
      return Buffer.from(hash.words.buffer).toString("hex");
    };
    expect(of(0)).toBe("a3817f04ba25a8e66df67214c7550293");
    expect(of(1)).toBe("da87c1d86b99af44347659119b22fc45");
    expect(of(8)).toBe("3b62a9ba6258f5610f83e264f31497b4");
    expect(of(15)).toBe("5493e99933b0a8117e08ec0f97cfc3d9");
  });
});
