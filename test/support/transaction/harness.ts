/** A transaction coordinator over a store on a simulated disk, and producers that go by its rules. */
import type { SimulatedDisk } from "../simulated/disk_simulated.ts";
import { ONGOING_ONLY, VerificationGuard } from "../../../engine/storage/segment/verification.ts";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import { TRANSACTIONAL_BIT } from "../../../engine/core/model/record_batch.ts";
import type { Partition } from "../../../engine/storage/partition/partition.ts";
import type { Store } from "../../../engine/cluster/store/store.ts";
import type { Transaction } from "../../../engine/server/coordinators/transaction/transaction.ts";
import { TransactionCoordinator } from "../../../engine/server/coordinators/transaction/transaction_coordinator.ts";
import { isIdle } from "../../../engine/server/coordinators/transaction/transaction_state.ts";
import { NOW, codecs, makeBatch } from "../log_harness.ts";
import { RecordingLogger, TickingClock, createTopics, openStore, topic } from "../store_harness.ts";

export const TOPIC = "data";
export const TIMEOUT_MS = 60_000;
const SCAN_MS = 10_000;

export interface World {
  readonly disk: SimulatedDisk;
  readonly store: Store;
  readonly clock: TickingClock;
  readonly logger: RecordingLogger;
  readonly coordinator: TransactionCoordinator;
}

export interface WorldOptions {
  readonly disk: SimulatedDisk;
  readonly flushMode?: "commit" | "os";
  readonly clock?: TickingClock;
  readonly partitionCount?: number;
  readonly firstId?: number;
  readonly properties?: Readonly<Record<string, string>>;
}

/** Two partitions of data, one of `__transaction_state`. */
export async function openWorld(options: WorldOptions): Promise<World> {
  const { disk, firstId } = options;
  const clock = options.clock ?? new TickingClock(NOW);
  const logger = new RecordingLogger();
  const store = await openStore({
    disk,
    clock,
    logger,
    ...(firstId === undefined ? {} : { firstId }),
    properties: {
      "flush.mode": options.flushMode ?? "commit",
      "transaction.state.log.num.partitions": "1",
      ...options.properties,
    },
  });
  const coordinator = new TransactionCoordinator({ store, clock, codecs, logger });
  coordinator.start();
  await coordinator.ensureTopic();
  if (store.image.topic(TOPIC) === undefined) await createTopics(store, topic(TOPIC, options.partitionCount ?? 2));
  return { disk, store, clock, logger, coordinator };
}

export function dataPartition({ store }: World, index: number): Partition {
  return store.partitions.find(TOPIC, index)!;
}

export async function allTransactions({ coordinator }: World): Promise<readonly Transaction[]> {
  const { errorCode, transactions } =
    await coordinator.list({ states: [], producerIds: [], durationMs: -1, idPattern: null });
  if (errorCode !== ErrorCode.NONE) throw new Error(`list: ${errorCode}`);
  return transactions;
}

/** Lets everything that needs no time happen. */
export async function settle(): Promise<void> {
  for (let round = 0; round < 100; round++) await Promise.resolve();
}

/** Lets time pass, in looks of the coordinator at its timeouts, until no transaction is open or being ended. */
export async function passTimeouts(world: World): Promise<void> {
  for (let look = 0; look < 30; look++) {
    await settle();
    const transactions = await allTransactions(world);
    if (look > 0 && transactions.every(({ state }) => isIdle(state))) return;
    world.clock.advance(SCAN_MS);
  }
  const left = (await allTransactions(world)).filter(({ state }) => !isIdle(state));
  throw new Error(`transactions that never end: ${JSON.stringify(left)}; ${world.logger.lines.join("\n")}`);
}

/**
 * A producer of transaction.version 0 or 2. Its methods answer with the broker's code, and change what it
 * believes only when that is NONE.
 */
export class TestProducer {
  readonly id: string;
  readonly version: 0 | 2;
  producerId = -1;
  producerEpoch = -1;
  #world: World;
  #sequences = new Map<number, number>();

  constructor(world: World, id: string, version: 0 | 2) {
    this.#world = world;
    this.id = id;
    this.version = version;
  }

  /** After a restart of the broker. */
  moveTo(world: World): void {
    this.#world = world;
  }

  /** As a new process of the same id: aborts what is open. */
  async init(): Promise<ErrorCode> {
    const request = { transactionalId: this.id, timeoutMs: TIMEOUT_MS, expected: null };
    for (let attempt = 0; ; attempt++) {
      const { errorCode, ...producer } = await this.#world.coordinator.initProducerId(request);
      if (errorCode === ErrorCode.CONCURRENT_TRANSACTIONS && attempt < 20) {
        await settle();
        continue;
      }
      if (errorCode === ErrorCode.NONE) this.#become(producer);
      return errorCode;
    }
  }

  async send(index: number, ...values: string[]): Promise<ErrorCode> {
    const { coordinator } = this.#world;
    const partition = dataPartition(this.#world, index);
    const baseSequence = this.#sequences.get(index) ?? 0;
    const { id: transactionalId, producerEpoch, producerId, version } = this;
    const batch = { producerId, producerEpoch, baseSequence };
    const partitions = [{ topic: TOPIC, index }];
    const request = { transactionalId, producerId, producerEpoch, partitions };
    if (version < 2) {
      const added = await coordinator.addPartitions({ ...request, clientVersion: 0 });
      if (added !== ErrorCode.NONE) return added;
    }
    const guard = partition.startVerification(batch, version >= 2);
    if (!(guard instanceof VerificationGuard)) return guard.errorCode;
    if (guard !== ONGOING_ONLY) {
      const errorCode = version >= 2
        ? await coordinator.addPartitions({ ...request, clientVersion: 2 })
        : (await coordinator.verifyPartitions(request))[0]!;
      if (errorCode !== ErrorCode.NONE) return errorCode;
    }
    const bytes = makeBatch(values, { ...batch, attributes: TRANSACTIONAL_BIT });
    const result = partition.append([bytes], "client", guard);
    if (!result.ok) return result.errorCode;
    this.#sequences.set(index, baseSequence + values.length);
    await result.settled;
    return ErrorCode.NONE;
  }

  async end(committed: boolean): Promise<ErrorCode> {
    const { producerEpoch, producerId, version } = this;
    const { errorCode, ...producer } = await this.#world.coordinator.endTransaction(this.id, {
      producerId,
      producerEpoch,
      committed,
      clientVersion: version,
    });
    if (errorCode === ErrorCode.NONE && version >= 2) this.#become(producer);
    return errorCode;
  }

  #become({ producerEpoch, producerId }: { producerId: number; producerEpoch: number }): void {
    const isSame = producerId === this.producerId && producerEpoch === this.producerEpoch;
    this.producerId = producerId;
    this.producerEpoch = producerEpoch;
    if (!isSame) this.#sequences = new Map();
  }
}
