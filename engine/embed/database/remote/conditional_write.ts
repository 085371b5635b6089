/** One DatabaseWrite request. */
import type { Client } from "../../../cluster/client/client.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import {
  ANY_OFFSET,
  NO_OFFSET_EXPECTED,
  databaseWriteRequest,
  databaseWriteResponse,
} from "../../../core/wire/api/1005_database_write.ts";
import type { InputOf } from "../../../core/wire/schema.ts";
import { ConflictError } from "../../../database/conflict_error.ts";
import type { OwnTransaction } from "../../../database/keys/pending_keys.ts";
import { Refused } from "../../../tools/client/producer.ts";
import type { PartitionBatches } from "../../../tools/client/producer.ts";
import type { Check, GuardedMove } from "./group_plan.ts";
import type { RemoteTarget } from "./remote_target.ts";
import { Conflicts } from "./write_queue.ts";
import type { Conflict } from "./write_queue.ts";

export interface CheckedBatches extends PartitionBatches {
  readonly target: RemoteTarget;
  readonly checks: readonly Check[];
  readonly own?: OwnTransaction | null;
}

type Terms = Omit<InputOf<typeof databaseWriteRequest>, "partitions" | "positions">;

/** Resolves to the base offset of each part. Rejects with Conflicts. */
export async function writeConditionally(
  client: Client,
  parts: readonly CheckedBatches[],
  moves: readonly GuardedMove[],
  terms: Terms,
): Promise<readonly number[]> {
  const partitions = parts.map(({ batches, checks, own = null, route }) => ({
    topicId: route.topic.place.id,
    partition: route.index,
    leaderEpoch: route.leaderEpoch,
    partitionCount: checks.reduce((count, check) => Math.max(count, check.partitionCount), -1),
    own,
    batches,
    conditions: checks.map(({ expected, key }) => ({
      key: key?.bytes ?? null,
      expected: expected ?? NO_OFFSET_EXPECTED,
    })),
  }));
  const positions = moves.map(({ guard, offset, partition, position }) => ({
    name: position.name,
    topicId: position.topic.id,
    partition,
    offset: offset ?? NO_OFFSET_EXPECTED,
    expected: guard === null ? ANY_OFFSET : (guard.expected ?? NO_OFFSET_EXPECTED),
  }));
  const call = { request: databaseWriteRequest, response: databaseWriteResponse };
  const response = await client.call(call, { ...terms, partitions, positions });
  const { baseOffsets, conflicts, errorCode, errorMessage, hasWitnesses, mayBeWritten } = response;
  if (errorCode !== ErrorCode.NONE)
    throw new (mayBeWritten ? KafkaError : Refused)(errorCode as ErrorCode, errorMessage);
  const hasBatches = parts.some(({ batches }) => batches.length > 0);
  // A commit proves by itself that the broker leads.
  if (hasWitnesses && (conflicts.length > 0 || !hasBatches)) {
    if ((await parts[0]!.target.bounds()).leaderEpoch !== partitions[0]!.leaderEpoch) {
      throw new Refused(ErrorCode.NOT_LEADER_OR_FOLLOWER, `${parts[0]!.route.name} has another leader`);
    }
  }
  if (conflicts.length === 0) return baseOffsets;
  if (terms.isRetry && !hasBatches && moves.length > 0) {
    throw new Error("the position has moved, perhaps by an earlier copy of this request");
  }
  const checks = parts.flatMap((part) => part.checks);
  throw new Conflicts(
    conflicts.map(({ actual: sent, index, message }): Conflict => {
      const check = checks[index];
      const actual = sent === NO_OFFSET_EXPECTED ? null : sent;
      if (check === undefined) return conflictOf(moves[index - checks.length]!, actual);
      return { write: check.write, condition: check.condition, error: new ConflictError(message, actual) };
    }),
  );
}

/** For a guarded move whose position is stored at `actual`, which it does not expect. */
export function conflictOf({ guard, partition }: GuardedMove, actual: number | null): Conflict {
  return { write: guard!.write, condition: null, error: guard!.save.conflictAt(partition, actual) };
}
