/** Positions as the committed offsets of consumer groups. */
import type { Client } from "../../../cluster/client/client.ts";
import { GROUP_KEY, refuseError } from "../../../cluster/client/coordinators.ts";
import { findErrorMessage } from "../../../cluster/client/error_message.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import { offsetCommitRequest, offsetCommitResponse } from "../../../core/wire/api/08_offset_commit.ts";
import { offsetFetchRequest, offsetFetchResponse } from "../../../core/wire/api/09_offset_fetch.ts";
import {
  POSITION_RETENTION_MS,
  positionEpoch,
  positionOffset,
} from "../../../server/coordinators/group/committed_offset.ts";
import type { Operation } from "../../../tools/client/operations.ts";
import { Refused } from "../../../tools/client/producer.ts";
import { CoordinatorRoute } from "../../../tools/client/routes.ts";
import type { Place, Position } from "../backend.ts";
import type { Link } from "./link.ts";

export const POSITION_CHANNEL = "positions";

/** The last version with one group and with names of topics. */
const FETCH_VERSION = 7;
/** The last version with a retention time, without which Apache Kafka lets the offsets expire. */
const COMMIT_VERSION = 4;
const ROUTES_MAX = 10_000;
/** A coordinator can give these after it has appended the offsets. */
const AFTER_APPEND: readonly number[] = [
  ErrorCode.UNKNOWN_SERVER_ERROR,
  ErrorCode.REQUEST_TIMED_OUT,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.NOT_COORDINATOR,
];

/** One partition of a position. */
export interface Move {
  readonly position: Position;
  readonly partition: number;
  readonly offset: number | null;
}

interface CommitResults {
  readonly topics: readonly { readonly partitions: readonly { readonly errorCode: number }[] }[];
}

export class Positions {
  readonly #link: Link;
  readonly #routes = new Map<string, CoordinatorRoute>();

  constructor(link: Link) {
    this.#link = link;
  }

  routeOf(name: string): CoordinatorRoute {
    if (this.#routes.size > ROUTES_MAX) this.#routes.clear();
    return this.#routes.getOrInsertComputed(name, () => new CoordinatorRoute(this.#link.cluster, GROUP_KEY, name));
  }

  async fetch(
    operation: Operation,
    position: Position,
    indexes: number[],
    isStable: boolean,
  ): Promise<(number | null)[]> {
    return (await this.places(operation, position, indexes, isStable)).map(({ offset }) => offset);
  }

  /** With `isStable` it waits for the transactions that move the position. */
  places(operation: Operation, position: Position, indexes: number[], isStable: boolean): Promise<Place[]> {
    const { name, topic } = position;
    const send = async (client: Client): Promise<Place[]> => {
      const request = {
        groupId: name,
        topics: [{ name: topic.name, partitionIndexes: indexes }],
        requireStable: isStable,
      };
      const call = { request: offsetFetchRequest, response: offsetFetchResponse };
      const response = await client.call(call, request, FETCH_VERSION);
      refuseError(response.errorCode, `position ${name}`);
      const stored = new Map(response.topics[0]!.partitions.map((each) => [each.partitionIndex, each]));
      return indexes.map((index) => {
        const { committedOffset: offset, errorCode, metadata } = stored.get(index)!;
        refuseError(errorCode, `position ${name} in ${topic.name}-${index}`);
        return { offset: positionOffset({ offset, metadata }, topic.id), leaderEpoch: positionEpoch(metadata) };
      });
    };
    return operation.retry(() => operation.call(this.routeOf(name), POSITION_CHANNEL, send));
  }
}

/** One request, for moves of one name. */
export async function commitMoves(client: Client, moves: readonly Move[]): Promise<void> {
  const { name: groupId } = moves[0]!.position;
  const request = { groupId, memberId: "", retentionTimeMs: POSITION_RETENTION_MS, topics: topicsOf(moves) };
  const call = { request: offsetCommitRequest, response: offsetCommitResponse };
  requireCommitted(groupId, await client.call(call, request, COMMIT_VERSION));
}

/** In the form of OffsetCommit and TxnOffsetCommit. */
export function topicsOf(moves: readonly Move[]) {
  return Array.from(
    Map.groupBy(moves, ({ position }) => position.topic.name),
    ([name, ofTopic]) => ({
      name,
      partitions: ofTopic.map(({ offset, partition, position }) => ({
        partitionIndex: partition,
        committedOffset: offset ?? -1,
        committedMetadata: position.metadataAt(partition, offset),
      })),
    }),
  );
}

export function requireCommitted(name: string, { topics }: CommitResults): void {
  const code = topics.flatMap(({ partitions }) => partitions).find(({ errorCode }) => errorCode !== 0)?.errorCode;
  if (code === undefined) return;
  const advice = "consumers are members of the group of that name: take another name, or stop them";
  const reason = code === ErrorCode.UNKNOWN_MEMBER_ID ? advice : findErrorMessage(code);
  throw new (AFTER_APPEND.includes(code) ? KafkaError : Refused)(code as ErrorCode, `position ${name}: ${reason}`);
}
