import type { Client } from "../../../cluster/client/client.ts";
import { TRANSACTION_KEY, findCoordinator } from "../../../cluster/client/coordinators.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import { producerIdOf } from "../../../core/model/record_batch.ts";
import { databaseWriteRequest } from "../../../core/wire/api/1005_database_write.ts";
import { binaryOf } from "../../../database/keys/index_part.ts";
import { allOf } from "../../../io/async/wait.ts";
import { totalBytes } from "../../../storage/segment/pieces.ts";
import type { Operation, Route } from "../../../tools/client/operations.ts";
import { WRITE_CHANNEL } from "../../../tools/client/producer.ts";
import { sharedRoute } from "../../../tools/client/routes.ts";
import { conflictOf, writeConditionally } from "./conditional_write.ts";
import { CHECKS_MAX } from "./group_plan.ts";
import type { Check, GroupPlan, GuardedMove, Part } from "./group_plan.ts";
import { Unsupported, requireServed } from "./link.ts";
import type { Link } from "./link.ts";
import { POSITION_CHANNEL } from "./positions.ts";
import type { Positions } from "./positions.ts";
import { TransactionalProducer } from "./transactional_producer.ts";
import { Conflicts } from "./write_queue.ts";

export const CONDITIONS = "ifLastOffset, ifEndOffset or check";
/** Two transactions may wait for each other, so they wait briefly and for different times. */
const KEY_WAIT_MS = { min: 5, spread: 30 };
const IDS_TRIED = 12;

/**
 * Commits groups of writes as Kafka transactions, with optimistic concurrency control.
 *
 * A record in an open transaction locks its key against the conditions of others, on every replica. A condition on a
 * key that the transaction writes is verified with that append. All others are verified when every lock is held, and
 * need none themselves, so a change of leader has nothing to forget. Whoever meets a lock aborts, and then waits.
 */
export class Transactions {
  readonly #link: Link;
  readonly #positions: Positions;
  /** By the broker that their coordinator was chosen to be, or -1. */
  readonly #idle = new Map<number, TransactionalProducer[]>();
  readonly #ofPositions = new Map<string, TransactionalProducer>();

  constructor(link: Link, positions: Positions) {
    this.#link = link;
    this.#positions = positions;
  }

  /** One attempt. Rejects with Conflicts, with UnknownOutcomeError, or with another error if nothing was committed. */
  async commit(operation: Operation, { moves, parts }: GroupPlan): Promise<void> {
    const groups = Map.groupBy(moves, ({ position }) => position.name);
    const own = this.#producerOfPosition(moves);
    const written = parts.filter(({ batches }) => batches.length > 0);
    const leaderId = written.length === 0 ? -1 : sharedRoute(written.map(({ route }) => route)).nodeId;
    const idle = this.#idle.getOrInsert(leaderId, []);
    const producer = own ?? idle.pop() ?? new TransactionalProducer(this.#link, await this.#idAt(operation, leaderId));
    const byteCount = totalBytes(written.flatMap(({ batches }) => batches));
    const scope = { routes: written.map(({ route }) => route), groups: [...groups.keys()], byteCount };
    const steps = new Steps(this.#link, operation, producer);
    try {
      await producer.run(operation, scope, async () => {
        const checks = parts.map(checksByBatch);
        await allOf([
          ...parts.map((part, at) => steps.append(part, checks[at]!)),
          ...Array.from(groups, ([name, ofName]) => steps.move(this.#positions.routeOf(name), ofName)),
        ]);
        await allOf([
          ...parts.map((part, at) => steps.verify(part, checks[at]!.at(-1)!)),
          ...Array.from(
            Map.groupBy(moves, ({ guard }) => guard?.save),
            ([, own]) => this.#verifyMoves(operation, own),
          ),
        ]);
      });
    } finally {
      if (own === null) idle.push(producer);
    }
  }

  /** A leader saves a round trip if it is the coordinator too, to which it must add its partitions. */
  async #idAt(operation: Operation, leaderId: number): Promise<string> {
    const { cluster, machine } = this.#link;
    const count = leaderId >= 0 && cluster.hasSeveralBrokers ? IDS_TRIED : 1;
    const ids = Array.from({ length: count }, () => `millrace-${machine.random.uuid()}`);
    if (count === 1) return ids[0]!;
    const finding = ids.map((id) => findCoordinator(cluster, TRANSACTION_KEY, id).catch(() => -1));
    return ids[(await operation.during(Promise.all(finding))).indexOf(leaderId)] ?? ids[0]!;
  }

  /**
   * Millrace's coordinator gives a position to one transaction at a time. Apache Kafka does not, so there all who move
   * a position share a transactional id, and fence each other.
   */
  #producerOfPosition(moves: readonly GuardedMove[]): TransactionalProducer | null {
    const names = new Set(moves.flatMap(({ guard, position }) => (guard === null ? [] : position.name)));
    if (names.size === 0 || this.#link.cluster.versionOf(databaseWriteRequest) >= 0) return null;
    if (names.size > 1) throw new Unsupported("an atomic write with positions of several names");
    const create = (name: string) => new TransactionalProducer(this.#link, `millrace-position-${name}`);
    return this.#ofPositions.getOrInsertComputed([...names][0]!, create);
  }

  /** OffsetFetch does not show what this transaction has written. */
  async #verifyMoves(operation: Operation, moves: readonly GuardedMove[]): Promise<void> {
    if (moves[0]!.guard === null) return;
    const stored = await this.#positions.fetch(
      operation,
      moves[0]!.position,
      moves.map(({ partition }) => partition),
      false,
    );
    const moved = moves.findIndex(({ guard }, at) => guard!.expected !== stored[at]);
    if (moved >= 0) throw new Conflicts([conflictOf(moves[moved]!, stored[moved] ?? null)]);
  }
}

/** The requests of one transaction. */
class Steps {
  readonly #link: Link;
  readonly #operation: Operation;
  readonly #producer: TransactionalProducer;

  constructor(link: Link, operation: Operation, producer: TransactionalProducer) {
    this.#link = link;
    this.#operation = operation;
    this.#producer = producer;
  }

  async append(part: Part, checks: readonly (readonly Check[])[]): Promise<void> {
    const { batches, route } = part;
    this.#producer.stamp(route, batches);
    for (const [at, batch] of batches.entries()) {
      part.baseOffsets[at] = await this.#request(route, WRITE_CHANNEL, async (client) => {
        if (checks[at]!.length === 0) return this.#producer.produce(client, route, batch);
        return (await this.#writeConditionally(client, part, [batch], checks[at]!))[0]!;
      });
      if (batches.length > 1) this.#operation.progressed();
    }
  }

  move(route: Route, moves: readonly GuardedMove[]): Promise<void> {
    return this.#request(route, POSITION_CHANNEL, (client) => this.#producer.commitMoves(client, moves));
  }

  async verify(part: Part, checks: readonly Check[]): Promise<void> {
    for (let at = 0; at < checks.length; at += CHECKS_MAX) {
      const some = checks.slice(at, at + CHECKS_MAX);
      await this.#request(part.route, WRITE_CHANNEL, (client) => this.#writeConditionally(client, part, [], some));
    }
  }

  #writeConditionally(client: Client, part: Part, batches: Uint8Array[], checks: readonly Check[]) {
    const { route, target } = part;
    const [startOffset] = part.baseOffsets;
    const own = startOffset === undefined ? null : { producerId: producerIdOf(part.batches[0]!, 0), startOffset };
    requireServed(client, databaseWriteRequest, CONDITIONS);
    const { bumpsEpoch: addsPartition, transactionalId } = this.#producer;
    const maxWaitMs = KEY_WAIT_MS.min + this.#link.machine.random.below(KEY_WAIT_MS.spread);
    const terms = { transactionalId, addsPartition, isRetry: false, maxWaitMs };
    return writeConditionally(client, [{ route, target, batches, checks, own }], [], terms).catch((error: unknown) => {
      throw error instanceof Conflicts ? withRepeated(error, part, checks) : error;
    });
  }

  #request<Result>(route: Route, channel: string, send: (client: Client) => Promise<Result>): Promise<Result> {
    return this.#operation.retry(() => this.#operation.call(route, channel, send), isLocked);
  }
}

export function isLocked(error: unknown): boolean {
  return error instanceof KafkaError && error.errorCode === ErrorCode.UNSTABLE_OFFSET_COMMIT;
}

function nameOf({ expected, key }: Check): string {
  return `${expected}${key === null ? "" : ` ${key.binary}`}`;
}

/** A repeated check is sent once. Each other write that has it would abort one more transaction. */
function withRepeated({ all }: Conflicts, part: Part, sent: readonly Check[]): Conflicts {
  const errors = new Map(all.map(({ condition, error }) => [condition, error]));
  const failed = new Map(sent.map((check) => [nameOf(check), errors.get(check.condition)]));
  return new Conflicts(
    part.checks.flatMap((check) => {
      const error = failed.get(nameOf(check));
      return error === undefined ? [] : { write: check.write, condition: check.condition, error };
    }),
  );
}

/** Each check goes with the first batch that has its key. The last list has those of keys that are not written. */
function checksByBatch({ checks, inputs }: Part): Check[][] {
  const lists = Array.from({ length: inputs.length + 1 }, (): Check[] => []);
  const firsts = new Map<string, number>();
  for (const [at, batch] of checks.length === 0 ? [] : inputs.entries()) {
    for (const { key } of batch) if (key != null) firsts.getOrInsert(binaryOf(key), at);
  }
  const seen = new Set<string>();
  for (const check of checks) {
    // Repeated conditions must not overfill a request.
    if (seen.size === seen.add(nameOf(check)).size) continue;
    lists[check.key === null ? 0 : (firsts.get(check.key.binary) ?? inputs.length)]!.push(check);
  }
  return lists;
}
