import type { Offset } from "../../core/model/offsets.ts";
import type { Lifetime } from "../../io/async/lifetime.ts";
import type { MetadataWriter } from "../metadata/metadata_writer.ts";
import type { ClusterView } from "./cluster_view.ts";
import { beginShutdown, continueShutdown } from "./membership.ts";
import type { HeldPartition } from "./membership.ts";

export interface ShutdownsOptions {
  readonly writer: MetadataWriter;
  readonly lifetime: Lifetime;
  readonly batchRecords: number;
  /** Throws KafkaError unless the broker is registered with this epoch. */
  readonly viewFor: (brokerId: number, epoch: number) => ClusterView;
  readonly handedOver: (brokerId: number, offset: Offset) => void;
  readonly logFailure: (done: Promise<unknown>) => void;
}

/** About what the brokers need to follow one partition's change. */
const PAUSE_MS_PER_PARTITION = 0.1;
/** Of one handover. A broker waits 30 s for it. */
const PAUSES_MS_MAX = 5_000;

/**
 * Shutdowns: moves the partitions of stopping brokers one batch at a time, with pauses. The broker still serves, so
 * there is no hurry, and at full speed the changes would delay the acks of all other partitions.
 *
 * Owner: one Controller. Errors: KafkaError; the next heartbeat begins again.
 */
export class Shutdowns {
  readonly #options: ShutdownsOptions;
  readonly #underWay = new Set<number>();

  constructor(options: ShutdownsOptions) {
    this.#options = options;
  }

  isUnderWay(brokerId: number): boolean {
    return this.#underWay.has(brokerId);
  }

  /** Resolves when the first batch is committed. */
  async begin(brokerId: number, epoch: number): Promise<void> {
    if (this.#underWay.has(brokerId)) return;
    const { batchRecords, handedOver, logFailure, viewFor, writer } = this.#options;
    this.#underWay.add(brokerId);
    let held: readonly HeldPartition[] = [];
    try {
      const written = await writer.write(() => beginShutdown(viewFor(brokerId, epoch), brokerId, batchRecords));
      handedOver(brokerId, written.offset);
      held = written.results;
    } finally {
      logFailure(this.#continue(brokerId, epoch, held));
    }
  }

  async #continue(brokerId: number, epoch: number, held: readonly HeldPartition[]): Promise<void> {
    const { batchRecords, handedOver, lifetime, viewFor, writer } = this.#options;
    const pauseMs = batchRecords * Math.min(PAUSE_MS_PER_PARTITION, PAUSES_MS_MAX / held.length);
    try {
      for (let at = 0; at < held.length; at += batchRecords) {
        await lifetime.sleep(pauseMs);
        if (lifetime.isStopped) return;
        const some = held.slice(at, at + batchRecords);
        const { offset } = await writer.write(() => continueShutdown(viewFor(brokerId, epoch), brokerId, some));
        handedOver(brokerId, offset);
      }
    } finally {
      this.#underWay.delete(brokerId);
    }
  }
}
