/** What is asked about committed offsets and groups in each version of those APIs. */
import { expect } from "bun:test";
import type { Uuid } from "../../../engine/core/base/uuid.ts";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";

type Value = Record<string, unknown>;

interface Case {
  readonly request: (version: number) => Value;
  readonly check: (answer: Value, version: number) => void;
}

interface Around {
  /** Of two partitions. */
  readonly topic: string;
  readonly topicId: () => Uuid;
  readonly port: () => number;
}

const NO_ERROR = ErrorCode.NONE;

const since = (version: number, first: number, value: Value): Value => version >= first ? value : {};

const path = (value: unknown, ...keys: (string | number)[]): unknown =>
  keys.reduce<unknown>((inner, key) => (inner as Value)[key as string], value);

/** `__consumer_offsets` exists. */
export function offsetCases({ port, topic, topicId }: Around): Record<string, Case> {
  return {
    OffsetCommit: {
      request: (version) => ({
        groupId: "every",
        generationIdOrMemberEpoch: -1,
        memberId: "",
        topics: [{
          ...(version >= 10 ? { topicId: topicId() } : { name: topic }),
          partitions: [
            { partitionIndex: 0, committedOffset: 100 + version, committedMetadata: "here" },
            { partitionIndex: 9, committedOffset: 1, committedMetadata: null },
          ],
        }],
      }),
      check(answer, version) {
        const told = path(answer, "topics", 0) as Value;
        expect(told).toMatchObject(version >= 10 ? { topicId: topicId() } : { name: topic });
        const codes = (told["partitions"] as Value[]).map(({ partitionIndex, errorCode }) => [partitionIndex, errorCode]);
        expect(codes.sort()).toEqual([[0, NO_ERROR], [9, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION]]);
      },
    },
    OffsetFetch: {
      request(version) {
        if (version < 8) return { groupId: "every", topics: [{ name: topic, partitionIndexes: [0, 1] }] };
        const topics = [{ ...(version >= 10 ? { topicId: topicId() } : { name: topic }), partitionIndexes: [0, 1] }];
        return { groups: [{ groupId: "every", topics }, { groupId: "every", topics: null }] };
      },
      check(answer, version) {
        const of = (group: unknown) => path(group, "topics", 0, "partitions") as Value[];
        const committed = { partitionIndex: 0, committedOffset: 110, metadata: "here", errorCode: NO_ERROR };
        const none = { partitionIndex: 1, committedOffset: -1, metadata: "", errorCode: NO_ERROR };
        expect(of(version < 8 ? answer : path(answer, "groups", 0))).toMatchObject([committed, none]);
        if (version >= 8) expect(of(path(answer, "groups", 1))).toMatchObject([committed]);
      },
    },
    OffsetDelete: {
      request: () => ({
        groupId: "every",
        topics: [{ name: topic, partitions: [{ partitionIndex: 0 }, { partitionIndex: 9 }] }],
      }),
      check(answer) {
        expect(answer["errorCode"]).toBe(NO_ERROR);
        const partitions = path(answer, "topics", 0, "partitions") as Value[];
        expect(partitions.map(({ partitionIndex, errorCode }) => [partitionIndex, errorCode]).sort())
          .toEqual([[0, NO_ERROR], [9, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION]]);
      },
    },
    DescribeGroups: {
      request: () => ({ groups: ["every", "absent"] }),
      check(answer, version) {
        expect(path(answer, "groups", 0)).toMatchObject({ groupId: "every", groupState: "Empty", errorCode: NO_ERROR });
        expect(path(answer, "groups", 1)).toMatchObject({
          groupId: "absent",
          groupState: "Dead",
          errorCode: version >= 6 ? ErrorCode.GROUP_ID_NOT_FOUND : NO_ERROR,
        });
      },
    },
    ListGroups: {
      request: (version) => ({
        ...since(version, 4, { statesFilter: ["EMPTY"] }),
        ...since(version, 5, { typesFilter: ["Classic"] }),
      }),
      check(answer, version) {
        expect(answer["errorCode"]).toBe(NO_ERROR);
        expect((answer["groups"] as Value[]).find(({ groupId }) => groupId === "every")).toMatchObject({
          protocolType: "",
          ...since(version, 4, { groupState: "Empty" }),
          ...since(version, 5, { groupType: "classic" }),
        });
      },
    },
    DeleteGroups: {
      request: () => ({ groupsNames: ["absent", "absent"] }),
      check(answer) {
        const codes = (answer["results"] as Value[]).map(({ groupId, errorCode }) => [groupId, errorCode]);
        expect(codes).toEqual([["absent", ErrorCode.GROUP_ID_NOT_FOUND]]);
      },
    },
    FindCoordinator: {
      request: (version) => version >= 4 ? { coordinatorKeys: ["g", "h"] } : { key: "g" },
      check(answer, version) {
        const one = version >= 4 ? path(answer, "coordinators", 1) : answer;
        expect(one).toMatchObject({ errorCode: NO_ERROR, nodeId: 1, host: "127.0.0.1", port: port() });
        if (version >= 4) expect(one).toMatchObject({ key: "h", errorMessage: "" });
        else if (version >= 1) expect(one).toMatchObject({ errorMessage: "NONE" });
      },
    },
    TxnOffsetCommit: {
      request: (version) => ({
        transactionalId: "nobody",
        groupId: "every",
        producerId: 12345,
        producerEpoch: 0,
        ...since(version, 3, { generationIdOrMemberEpoch: -1, memberId: "", groupInstanceId: null }),
        topics: [{
          name: topic,
          topicId: topicId(),
          partitions: [
            { partitionIndex: 0, committedOffset: 1, committedMetadata: null },
            { partitionIndex: 9, committedOffset: 1, committedMetadata: null },
          ],
        }],
      }),
      check(answer) {
        const partitions = path(answer, "topics", 0, "partitions") as Value[];
        expect(partitions).toEqual([
          { partitionIndex: 9, errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION },
          { partitionIndex: 0, errorCode: ErrorCode.INVALID_PRODUCER_ID_MAPPING },
        ]);
      },
    },
  };
}
