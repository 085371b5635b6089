import type { Client } from "../../../cluster/client/client.ts";
import { probe } from "../../../core/base/probes.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import { databaseWriteRequest } from "../../../core/wire/api/1005_database_write.ts";
import type { RecordAddress } from "../../../database/records.ts";
import { allOf } from "../../../io/async/wait.ts";
import { totalBytes } from "../../../storage/segment/pieces.ts";
import { isTooLarge } from "../../../tools/client/batch_sender.ts";
import type { Operation, Route } from "../../../tools/client/operations.ts";
import { Producer, Refused, produceBatch } from "../../../tools/client/producer.ts";
import { sharedRoute } from "../../../tools/client/routes.ts";
import type { PlannedWrite } from "../backend.ts";
import { writeConditionally } from "./conditional_write.ts";
import { GroupPlan } from "./group_plan.ts";
import type { Part } from "./group_plan.ts";
import { Unsupported } from "./link.ts";
import type { Link } from "./link.ts";
import { commitMoves } from "./positions.ts";
import type { Move, Positions } from "./positions.ts";
import type { RemoteTarget } from "./remote_target.ts";
import { isAborted, isFenced } from "./transactional_producer.ts";
import { CONDITIONS, Transactions, isLocked } from "./transactions.ts";

/** Later responses on the connection wait as long. */
const KEY_WAIT_MS = 50;
/** More does not fit a joint commit. */
const JOINT_BYTES_MAX = 4 << 20;
/** Transactions that have aborted each other start again at different times. */
const RESTART_SPREAD_MS = 10;
/** If they fence each other, the spread doubles until one of them has time for a whole transaction. */
const RESTART_SPREAD_MS_MAX = 2_000;

/**
 * Sends a group of writes in the cheapest way that keeps it atomic:
 *
 *  A  one batch: Produce
 *  B  plain saves of one position: OffsetCommit
 *  C  one batch with conditions on its partition, or anything on a single node: DatabaseWrite
 *  D  otherwise, and if the node's journal cannot take it: a transaction
 */
export class GroupSender {
  readonly #link: Link;
  readonly #positions: Positions;
  readonly #producer: Producer;
  readonly #transactions: Transactions;

  constructor(link: Link, positions: Positions) {
    this.#link = link;
    this.#positions = positions;
    this.#producer = new Producer(link.encoding.crc32c);
    this.#transactions = new Transactions(link, positions);
  }

  readonly send = (writes: readonly PlannedWrite[]): Promise<RecordAddress[][]> =>
    this.#link.operations.run(async (operation) => {
      for (let waitsForKeys = false, spreadMs = RESTART_SPREAD_MS; ;) {
        const plan = await GroupPlan.of(this.#link, writes, waitsForKeys);
        try {
          await this.#sendPlan(operation, plan);
          return plan.finish();
        } catch (error) {
          await this.#prepareRetry(operation, plan, error, spreadMs);
          if (isFenced(error)) spreadMs = Math.min(RESTART_SPREAD_MS_MAX, 2 * spreadMs);
          if (isLocked(error)) probe("a transaction meets a locked key");
          waitsForKeys ||= isLocked(error);
        }
      }
    });

  async #sendPlan(operation: Operation, plan: GroupPlan): Promise<void> {
    const { moves, parts } = plan;
    const { cluster } = this.#link;
    const only = parts.length === 1 && moves.length === 0 ? parts[0]! : null;
    if (only?.batches.length === 1 && only.checks.length === 0) {
      // Produce cannot tell a broker that has forgotten the producer that the batch is a repeated one.
      const send = async (client: Client, isRetry: boolean): Promise<number> =>
        isRetry && client.versionOf(databaseWriteRequest) >= 0
          ? (await writeConditionally(client, parts, [], { isRetry, maxWaitMs: 0 }))[0]!
          : produceBatch(client, only.route, only.batches[0]!);
      return only.noteConsecutive(await this.#producer.deliver(operation, only.route, parts, send)); // A
    }
    if (parts.length === 0 && moves.every(({ guard }) => guard === null)) {
      const route = alsoRenewing(this.#positions.routeOf(moves[0]!.position.name), routeOf([], moves));
      return this.#producer.deliver(operation, route, [], (client) => commitMoves(client, moves)); // B
    }
    const isOurs = cluster.versionOf(databaseWriteRequest) >= 0;
    if (!isOurs && parts.some(({ checks }) => checks.length > 0)) throw new Unsupported(CONDITIONS);
    const isSmall = totalBytes(parts.flatMap(({ batches }) => batches)) <= JOINT_BYTES_MAX;
    if ((only !== null && only.batches.length <= 1) || (isOurs && isSmall && !cluster.hasSeveralBrokers)) {
      if (await this.#sendAtOnce(operation, plan)) return; // C
    }
    return this.#transactions.commit(operation, plan); // D
  }

  /** Resolves to false if it needs a transaction. */
  async #sendAtOnce(operation: Operation, { moves, parts }: GroupPlan): Promise<boolean> {
    const route = routeOf(parts, moves);
    const send = async (client: Client, isRetry: boolean): Promise<readonly number[]> => {
      if (client.versionOf(databaseWriteRequest) < 0) {
        throw new Refused(ErrorCode.UNSUPPORTED_VERSION, new Unsupported(CONDITIONS).message);
      }
      return writeConditionally(client, parts, moves, { isRetry, maxWaitMs: KEY_WAIT_MS });
    };
    try {
      const written = parts.filter(({ batches }) => batches.length > 0);
      const baseOffsets = await this.#producer.deliver(operation, route, written, send);
      parts.forEach((part, at) => part.noteConsecutive(baseOffsets[at]!));
      return true;
    } catch (error) {
      if (error instanceof Refused && error.errorCode === ErrorCode.TRANSACTION_ABORTABLE) return false;
      throw error;
    }
  }

  /** Throws `error` unless a new plan may succeed. */
  async #prepareRetry(operation: Operation, { parts }: GroupPlan, error: unknown, spreadMs: number): Promise<void> {
    if (isTooLarge(error)) {
      const topics = new Set(
        parts.flatMap(({ inputs, target }) => (inputs.some(({ length }) => length > 1) ? target.topic : [])),
      );
      const shrunk = await Promise.all(Array.from(topics, (topic) => topic.learnBatchLimit(operation)));
      if (shrunk.includes(true)) return;
    } else if (error instanceof KafkaError && error.errorCode === ErrorCode.INVALID_PARTITIONS) {
      await operation.during(sharedRoute(parts.map(({ route }) => route)).renew());
      return operation.pause(error);
    } else if (isAborted(error)) return operation.pause(error, this.#link.machine.random.below(spreadMs));
    throw error;
  }
}

function routeOf(parts: readonly Part[], moves: readonly Move[]): Route {
  const targets = [...parts.map(({ target }) => target), ...moves.map(({ position }) => position.topic.all[0]!)];
  return sharedRoute((targets as RemoteTarget[]).map((target) => target.route));
}

/** A coordinator's refusal may mean that the topic is gone. */
function alsoRenewing(coordinator: Route, topics: Route): Route {
  return {
    get nodeId() {
      return coordinator.nodeId;
    },
    renew: () => allOf([coordinator.renew(), topics.renew()]),
  };
}
