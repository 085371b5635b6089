import { OFFSETS_TOPIC, TRANSACTION_STATE_TOPIC } from "../runtime/internal_topic.ts";
import type { Cancel, Clock } from "../../../io/clock.ts";
import type { TransactionEnd } from "../../../storage/segment/control_record.ts";
import { changedPartitions } from "../../../cluster/metadata/changed_partitions.ts";
import type { MonotonicMs } from "../../../core/model/offsets.ts";
import type { Partition } from "../../../storage/partition/partition.ts";
import type { Store } from "../../../cluster/store/store.ts";

/** From this transaction.version on every transaction has its own epoch, which fences late requests. */
const EPOCH_BUMP_VERSION = 2;
/** Above this many entries, the broker evicts the producer that has been idle longest. */
const REMEMBERED_MAX = 50_000;
const ID_CHARACTERS_MAX = 128;

/**
 * LateRequests: recognizes a marker or an EndTxn that arrives on an abandoned connection. A producer that
 * keeps one epoch for all its transactions gives the broker no other way to tell that such a request belongs
 * to the transaction before, and it would end the current one. A late TxnOffsetCommit would put old offsets
 * into it.
 *
 * A sender retries on a newer connection, so a request on an older one is suspect. The caller closes that
 * connection instead of responding: a sender that still uses it reconnects and retries.
 *
 * Owner: the TransactionCoordinator. Connections are told apart by when they were opened.
 */
export class LateRequests {
  readonly #newest = new Map<string, MonotonicMs>();
  #ledSince = -Infinity;
  /** By partition of `__transaction_state`. */
  readonly #coordinatedSince = new Map<number, MonotonicMs>();
  /** By partition of `__consumer_offsets`. */
  readonly #groupsCoordinatedSince = new Map<number, MonotonicMs>();
  readonly #onDrop: () => void;

  constructor(onDrop: () => void = () => {}) {
    this.#onDrop = onDrop;
  }

  /** The retry may have gone to another leader or coordinator, which this broker does not see. */
  followLeadership(store: Store, clock: Clock): Cancel {
    return store.onImage((image, delta) => {
      for (const { before, index, now, topic } of changedPartitions(image, delta)) {
        if (now.leader !== store.nodeId || before.leader === now.leader) continue;
        const nowMs = (this.#ledSince = clock.monotonicMs());
        if (topic === TRANSACTION_STATE_TOPIC.name) this.#coordinatedSince.set(index, nowMs);
        if (topic === OFFSETS_TOPIC.name) this.#groupsCoordinatedSince.set(index, nowMs);
      }
    });
  }

  isLateMarker(partition: Partition, end: TransactionEnd, openedAt: MonotonicMs): boolean {
    const { coordinatorEpoch, producerEpoch, producerId, transactionVersion } = end;
    if (transactionVersion >= EPOCH_BUMP_VERSION) return false;
    if (this.#isSuperseded(`${producerId} ${coordinatorEpoch}`, openedAt)) return true;
    if (openedAt >= this.#ledSince) return false;
    const last = partition.log.producers.lastOf(producerId);
    return last?.producerEpoch === producerEpoch && last.coordinatorEpoch === coordinatorEpoch;
  }

  /** For an EndTxn of a version that does not bump the epoch. */
  isLateEnd(transactionalId: string, producerId: number, partition: number, openedAt: MonotonicMs): boolean {
    if (openedAt < (this.#coordinatedSince.get(partition) ?? -Infinity)) return true;
    // ACLs cover only the transactional id, so the key includes it: no client can supersede another's connections.
    return this.#isSuperseded(`${producerId}:${transactionalId.slice(0, ID_CHARACTERS_MAX)}`, openedAt);
  }

  /** For a TxnOffsetCommit of a producer that keeps its epoch. `partition` is the group's. */
  isLateOffsetCommit(id: string, producerId: number, partition: number, openedAt: MonotonicMs): boolean {
    if (openedAt < (this.#groupsCoordinatedSince.get(partition) ?? -Infinity)) return true;
    return this.#isSuperseded(`${producerId}/${partition}:${id.slice(0, ID_CHARACTERS_MAX)}`, openedAt);
  }

  #isSuperseded(key: string, openedAt: MonotonicMs): boolean {
    if (openedAt < (this.#newest.get(key) ?? -Infinity)) return true;
    this.#newest.delete(key);
    this.#newest.set(key, openedAt);
    if (this.#newest.size <= REMEMBERED_MAX) return false;
    this.#newest.delete(this.#newest.keys().next().value!);
    this.#onDrop();
    return false;
  }
}
