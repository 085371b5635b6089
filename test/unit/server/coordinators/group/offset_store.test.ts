/** The offsets of groups as values: transactions, tombstones, expiry, and the rules of a commit. */
import { describe, expect, test } from "bun:test";
import { ZERO_UUID } from "../../../../../engine/core/base/uuid.ts";
import type { Uuid } from "../../../../../engine/core/base/uuid.ts";
import type { StateRecord } from "../../../../../engine/server/coordinators/runtime/state_machine.ts";
import type { CommittedOffset, NewOffset } from "../../../../../engine/server/coordinators/group/committed_offset.ts";
import { offsetOfLegacyRecord, offsetOfRecord, offsetRecord } from "../../../../../engine/server/coordinators/group/committed_offset.ts";
import type { Group, OffsetCommitClaim, PartitionJudge } from "../../../../../engine/server/coordinators/group/group.ts";
import { groupRecord, parseGroupRecord } from "../../../../../engine/server/coordinators/group/group_records.ts";
import { planOffsetCommit } from "../../../../../engine/server/coordinators/group/offset_commit.ts";
import type { OffsetCommit } from "../../../../../engine/server/coordinators/group/offset_commit.ts";
import { fetchOffsets } from "../../../../../engine/server/coordinators/group/offset_fetch.ts";
import { OffsetStore } from "../../../../../engine/server/coordinators/group/offset_store.ts";
import { ErrorCode } from "../../../../../engine/core/model/error_code.ts";
import {
  legacyOffsetCommitKey,
  legacyOffsetCommitValue,
  offsetCommitKey,
  offsetCommitValue,
} from "../../../../../engine/core/wire/records/group_records.ts";

const ID = "AAAAAAAAAAAAAAAAAAAABw" as Uuid;
const OTHER_ID = "AAAAAAAAAAAAAAAAAAAACA" as Uuid;
const NOBODY = -1;

const at = (offset: number, recordOffset: number, rest: Partial<CommittedOffset> = {}): CommittedOffset => ({
  offset,
  leaderEpoch: -1,
  metadata: "",
  commitTimestampMs: 0,
  expireTimestampMs: -1,
  topicId: ID,
  recordOffset,
  ...rest,
});

class Stub implements Group {
  readonly groupId: string = "g";
  readonly type = "classic";
  readonly stateName: string = "Empty";
  readonly protocolType = "";
  readonly memberCount = 0;
  readonly isEmpty: boolean = true;
  verdict: ErrorCode | PartitionJudge = ErrorCode.NONE;
  fetchVerdict: ErrorCode = ErrorCode.NONE;
  subscribed: readonly string[] = [];
  startMs: number | null | "commit" = "commit";
  claim: OffsetCommitClaim | null = null;

  isSubscribedTo(topic: string): boolean {
    return this.subscribed.includes(topic);
  }
  judgeOffsetCommit(claim: OffsetCommitClaim): ErrorCode | PartitionJudge {
    this.claim = claim;
    return this.verdict;
  }
  judgeOffsetFetch(): ErrorCode {
    return this.fetchVerdict;
  }
  judgeOffsetDelete(): ErrorCode {
    return ErrorCode.NONE;
  }
  judgeDelete(): ErrorCode {
    return ErrorCode.NONE;
  }
  tombstones(): StateRecord[] {
    return [];
  }
  offsetExpiryStartMs(commitTimestampMs: number): number | null {
    return this.startMs === "commit" ? commitTimestampMs : this.startMs;
  }
}

/** "topic-partition" of each tombstone. */
const named = (records: readonly StateRecord[]): string[] => records.map((record) => {
  const parsed = parseGroupRecord(record);
  if (parsed?.kind !== "offset" || parsed.value !== null) throw new Error("no tombstone of an offset");
  return `${parsed.key.group}:${parsed.key.topic}-${parsed.key.partition}`;
});

describe("records", () => {
  const offset: NewOffset = {
    offset: 5_000_000_000,
    leaderEpoch: 3,
    metadata: "m",
    commitTimestampMs: 1_700_000_000_000,
    expireTimestampMs: -1,
    topicId: ID,
  };

  test("are those of Kafka 4.3, byte for byte", () => {
    const { key, value } = offsetRecord("g", "t", 2, { ...offset, topicId: ZERO_UUID });
    expect(key.toHex()).toBe("0001" + "000167" + "000174" + "00000002");
    expect(value!.toHex()).toBe(
      "0004" + "000000012a05f200" + "00000003" + "026d" + "0000018bcfe56800" + "00",
    );
    const named = offsetRecord("g", "t", 2, offset).value!.toHex();
    expect(named.slice(-38)).toBe("01" + "0010" + "0".repeat(30) + "07");
    const expiring = offsetRecord("g", "t", 2, { ...offset, expireTimestampMs: 9 }).value!;
    expect(expiring.toHex()).toBe(
      "0001" + "000000012a05f200" + "00016d" + "0000018bcfe56800" + "0000000000000009",
    );
    expect(offsetRecord("g", "t", 2, null).value).toBeNull();
  });

  test("of every version are read", () => {
    for (let version = 0; version <= 4; version++) {
      const value = {
        offset: 7, leaderEpoch: 2, metadata: "m", commitTimestamp: 11, expireTimestamp: 12, topicId: ID,
      };
      const key = { group: "g", topic: "t", partition: 1 };
      const parsed = parseGroupRecord(groupRecord(offsetCommitKey, key, offsetCommitValue, value, version));
      if (parsed?.kind !== "offset") throw new Error("not an offset");
      expect(offsetOfRecord(parsed.value!, 99)).toEqual(at(7, 99, {
        metadata: "m",
        commitTimestampMs: 11,
        leaderEpoch: version >= 3 ? 2 : -1,
        expireTimestampMs: version === 1 ? 12 : -1,
        topicId: version >= 4 ? ID : ZERO_UUID,
      }));
    }
    const legacy = { offset: 7, metadata: "m", commitTimestamp: 11 };
    const key = { group: "g", topic: "t", partition: 1 };
    const parsed = parseGroupRecord(groupRecord(legacyOffsetCommitKey, key, legacyOffsetCommitValue, legacy));
    if (parsed?.kind !== "legacyOffset") throw new Error("not a legacy offset");
    expect(offsetOfLegacyRecord(parsed.value!, 3)).toMatchObject({ offset: 7, topicId: ZERO_UUID, recordOffset: 3 });
  });

  test("of types and versions that are not known are left alone", () => {
    const later = Uint8Array.of(0, 99, 0, 1, 0x67);
    expect(parseGroupRecord({ key: later, value: Uint8Array.of(0, 0, 0) })).toBeNull();
    const { key } = offsetRecord("g", "t", 2, null);
    expect(parseGroupRecord({ key, value: Uint8Array.of(0, 5, 1, 2, 3) })).toBeNull();
    expect(() => parseGroupRecord({ key: Uint8Array.of(0), value: null })).toThrow();
    expect(() => parseGroupRecord({ key, value: Uint8Array.of(0) })).toThrow();
    expect(() => parseGroupRecord({ key: key.subarray(0, 5), value: null })).toThrow();
  });
});

describe("transactions", () => {
  test("hold offsets back until they commit; an abort drops them", () => {
    const store = new OffsetStore();
    store.put("g", "t", 0, at(1, 0), NOBODY);
    store.put("g", "t", 0, at(2, 1), 7);
    store.put("g", "t", 1, at(3, 2), 7);
    store.put("g", "t", 1, at(4, 3), 8);
    expect(store.get("g", "t", 0)?.offset).toBe(1);
    expect([store.isUnstable("g", "t", 0), store.isUnstable("g", "t", 1), store.isUnstable("g", "t", 2)])
      .toEqual([true, true, false]);
    store.endTransaction(8, false);
    expect(store.isUnstable("g", "t", 1)).toBe(true);
    store.endTransaction(7, true);
    expect(store.isUnstable("g", "t", 1)).toBe(false);
    expect([store.get("g", "t", 0)?.offset, store.get("g", "t", 1)?.offset]).toEqual([2, 3]);
    store.endTransaction(9, true);
  });

  test("do not take back a commit whose record stands later", () => {
    const store = new OffsetStore();
    store.put("g", "t", 0, at(2, 5), 7);
    store.put("g", "t", 0, at(9, 6), NOBODY);
    store.endTransaction(7, true);
    expect(store.get("g", "t", 0)?.offset).toBe(9);
  });

  test("lose what a tombstone deletes", () => {
    const store = new OffsetStore();
    store.put("g", "t", 0, at(2, 5), 7);
    store.remove("g", "t", 0);
    expect(store.has("g", "t", 0)).toBe(false);
    store.endTransaction(7, true);
    expect(store.get("g", "t", 0)).toBeUndefined();
  });
});

describe("tombstones", () => {
  test("of a group are written once a partition", () => {
    const store = new OffsetStore();
    store.put("g", "t", 0, at(1, 0), NOBODY);
    store.put("g", "t", 0, at(2, 1), 7);
    store.put("g", "u", 1, at(3, 2), 7);
    store.put("h", "t", 0, at(4, 3), NOBODY);
    expect(named(store.tombstonesOf("g")).sort()).toEqual(["g:t-0", "g:u-1"]);
  });

  test("of a deleted topic spare a later topic of its name", () => {
    const store = new OffsetStore();
    store.put("g", "t", 0, at(1, 0), NOBODY);
    store.put("g", "t", 1, at(1, 1, { topicId: ZERO_UUID }), NOBODY);
    store.put("g", "t", 2, at(1, 2, { topicId: OTHER_ID }), NOBODY);
    store.put("h", "t", 3, at(1, 3, { topicId: ZERO_UUID }), 7);
    store.put("h", "u", 0, at(1, 4), NOBODY);
    // Committed within a transaction, after a topic of the same name was made.
    store.put("g", "t", 4, at(1, 5, { topicId: ZERO_UUID }), NOBODY);
    const found = (plan: Iterable<StateRecord | null>): string[] =>
      named([...plan].filter((record) => record !== null)).sort();
    const deleted = new Map([["t", { name: "t", id: ID }]]);
    expect(found(store.tombstonesOfTopics(deleted, 5))).toEqual(["g:t-0", "g:t-1", "h:t-3"]);
    expect(found(store.tombstonesOfUnknownTopics((id) => id !== OTHER_ID))).toEqual(["g:t-2"]);
  });

  test("of many deleted topics take a step for each topic that a group has", () => {
    const store = new OffsetStore();
    store.put("g", "t7", 0, at(1, 0), NOBODY);
    const deleted = new Map(Array.from({ length: 100 }, (_, id) => [`t${id}`, { name: `t${id}`, id: ID }]));
    expect([...store.tombstonesOfTopics(deleted, 5)].map((record) => record !== null)).toEqual([true, false]);
  });
});

describe("expiry", () => {
  const store = new OffsetStore();
  store.put("g", "t", 0, at(1, 0, { commitTimestampMs: 1000 }), NOBODY);
  store.put("g", "t", 1, at(1, 1, { commitTimestampMs: 2000 }), NOBODY);
  store.put("g", "u", 0, at(1, 2, { commitTimestampMs: 0, expireTimestampMs: 5000 }), NOBODY);
  const expired = (group: Stub, nowMs: number, retentionMs: number) => {
    const { isEverythingGone, tombstones } = store.expire(group, nowMs, retentionMs);
    return { isEverythingGone, gone: named(tombstones) };
  };

  test("counts from what the group says, or from a time of the offset's own", () => {
    const group = new Stub();
    expect(expired(group, 1999, 1000)).toEqual({ isEverythingGone: false, gone: [] });
    expect(expired(group, 2000, 1000).gone).toEqual(["g:t-0"]);
    expect(expired(group, 5000, 10_000).gone).toEqual(["g:u-0"]);
    expect(expired(group, 5000, 1000)).toEqual({ isEverythingGone: true, gone: ["g:t-0", "g:t-1", "g:u-0"] });
    group.startMs = 4500;
    expect(expired(group, 5000, 1000).gone).toEqual(["g:u-0"]);
    group.startMs = null;
    expect(expired(group, 99_000, 1000).gone).toEqual([]);
  });

  test("spares subscribed topics, and what a transaction is about to replace", () => {
    const group = new Stub();
    group.subscribed = ["t"];
    expect(expired(group, 99_000, 1000)).toEqual({ isEverythingGone: false, gone: ["g:u-0"] });
    group.subscribed = [];
    store.put("g", "t", 0, at(2, 9), 7);
    expect(expired(group, 99_000, 1000)).toEqual({ isEverythingGone: false, gone: ["g:t-1", "g:u-0"] });
    store.endTransaction(7, false);
  });

  test("of a group without offsets leaves it to go, unless some are under way", () => {
    const empty = new OffsetStore();
    expect(empty.expire(new Stub(), 0, 1000).isEverythingGone).toBe(true);
    empty.put("g", "t", 0, at(2, 9), 7);
    expect(empty.expire(new Stub(), 0, 1000).isEverythingGone).toBe(false);
  });
});

describe("a commit", () => {
  const commit: OffsetCommit = {
    groupId: "g",
    memberId: "",
    groupInstanceId: null,
    epoch: -1,
    isTransactional: false,
    apiVersion: 9,
    retentionMs: -1,
    topics: [{
      name: "t",
      id: ID,
      partitions: [
        { partition: 0, offset: 1, leaderEpoch: -1, metadata: null },
        { partition: 1, offset: 2, leaderEpoch: 5, metadata: "12345" },
      ],
    }],
  };
  const rules = { nowMs: 1000, metadataLengthMax: 5 };
  const plan = (group: Group | undefined, change: Partial<OffsetCommit> = {}) =>
    planOffsetCommit(group, { ...commit, ...change }, rules);

  test("of a group that is not there", () => {
    expect(plan(undefined)).toMatchObject({ errorCodes: [[0, 0]] });
    expect(plan(undefined, { epoch: 0 })).toBe(ErrorCode.GROUP_ID_NOT_FOUND);
    expect(plan(undefined, { epoch: 0, apiVersion: 8 })).toBe(ErrorCode.ILLEGAL_GENERATION);
    expect(plan(undefined, { epoch: 0, isTransactional: true, apiVersion: 5 })).toBe(ErrorCode.ILLEGAL_GENERATION);
  });

  test("is what the group says it is", () => {
    const group = new Stub();
    group.verdict = ErrorCode.STALE_MEMBER_EPOCH;
    expect(plan(group, { epoch: 4, memberId: "m" })).toBe(ErrorCode.STALE_MEMBER_EPOCH);
    expect(group.claim).toMatchObject({ epoch: 4, memberId: "m", isTransactional: false, apiVersion: 9 });
    expect(plan(group, { isTransactional: true, apiVersion: 5 })).toBe(ErrorCode.ILLEGAL_GENERATION);
    group.verdict = (id, partition) => id === ID && partition === 0 ? ErrorCode.NONE : ErrorCode.STALE_MEMBER_EPOCH;
    expect(plan(group)).toBe(ErrorCode.STALE_MEMBER_EPOCH);
    expect(plan(group, { isTransactional: true, apiVersion: 5 })).toBe(ErrorCode.ILLEGAL_GENERATION);
    group.verdict = () => ErrorCode.NONE;
    expect(plan(group)).toMatchObject({ errorCodes: [[0, 0]] });
  });

  test("leaves out what is too long, and stamps the rest", () => {
    const planned = planOffsetCommit(undefined, { ...commit, retentionMs: 50 }, { ...rules, metadataLengthMax: 4 });
    if (typeof planned === "number") throw new Error(`refused: ${planned}`);
    expect(planned.errorCodes).toEqual([[0, ErrorCode.OFFSET_METADATA_TOO_LARGE]]);
    const parsed = parseGroupRecord(planned.records[0]!);
    expect(parsed).toMatchObject({
      kind: "offset",
      key: { group: "g", topic: "t", partition: 0 },
      value: { offset: 1, metadata: "", commitTimestamp: 1000, expireTimestamp: 1050 },
    });
  });
});

describe("a fetch", () => {
  const store = new OffsetStore();
  store.put("g", "t", 0, at(1, 0), NOBODY);
  store.put("g", "t", 1, at(1, 1), NOBODY);
  store.put("g", "t", 1, at(2, 2), 7);
  const asked = {
    groupId: "g",
    memberId: null,
    memberEpoch: -1,
    topics: [{ name: "t", id: ID, partitions: [0, 1, 2] }],
    requireStable: true,
  };
  const codes = (result: ReturnType<typeof fetchOffsets>) =>
    typeof result === "number" ? result : result.map(({ partitions }) =>
      partitions.map(({ errorCode, offset }) => errorCode === 0 ? offset : `error ${errorCode}`));

  test("tells what is unstable where that matters, and nothing of a group that is not there", () => {
    const group = new Stub();
    expect(codes(fetchOffsets(group, store, asked))).toEqual([[1, "error 88", -1]]);
    expect(codes(fetchOffsets(group, store, { ...asked, requireStable: false }))).toEqual([[1, 1, -1]]);
    expect(codes(fetchOffsets(group, store, { ...asked, topics: null }))).toEqual([[1, "error 88"]]);
    expect(codes(fetchOffsets(undefined, store, { ...asked, requireStable: false }))).toEqual([[-1, -1, -1]]);
    expect(codes(fetchOffsets(undefined, store, { ...asked, topics: null }))).toEqual([]);
    group.fetchVerdict = ErrorCode.STALE_MEMBER_EPOCH;
    expect(codes(fetchOffsets(group, store, asked))).toBe(ErrorCode.STALE_MEMBER_EPOCH);
  });

  test("by id takes no offset of another topic of that name", () => {
    const other = { ...asked, topics: [{ name: "t", id: OTHER_ID, partitions: [0] }], requireStable: false };
    expect(codes(fetchOffsets(new Stub(), store, other))).toEqual([[-1]]);
  });
});
