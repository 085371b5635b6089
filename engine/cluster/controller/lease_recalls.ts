import { probe } from "../../core/base/probes.ts";
import type { Uuid } from "../../core/base/uuid.ts";
import { isHeld } from "../metadata/ack_leases.ts";
import type { Lease } from "../metadata/ack_leases.ts";
import type { MetadataImage } from "../metadata/image.ts";
import { NO_LEADER_CHANGE } from "../metadata/image_delta.ts";
import { EMPTY_STEP } from "../metadata/plans/plan.ts";
import type { Outcome, Steps } from "../metadata/plans/plan.ts";
import type { MetadataRecord } from "../metadata/records.ts";

/** The refusal of an item of a request, which would succeed once this lease is returned. */
export interface LeaseRefusal extends Outcome {
  readonly lease: Lease;
}

export function isLeaseRefusal(outcome: Outcome): outcome is LeaseRefusal {
  return "lease" in outcome;
}

/** Enough for the broker to hear of a recall and return the lease, and for the handover to be planned again. */
const RECALL_HEARTBEATS = 3;

/**
 * LeaseRecalls: the ack leases for which a handover waits. A handover that is planned again renews its recall, so they
 * are kept only in memory, and one that nobody needs any more lapses.
 *
 *   handover postponed -> recall in heartbeat responses -> followers catch up -> lease returned -> handover
 *
 * Owner: one Controller. Concurrency: none. Errors: none.
 */
export class LeaseRecalls {
  /** By broker and topic: the number of heartbeat responses that will still carry the recall. */
  readonly #recalls = new Map<number, Map<Uuid, number>>();

  recall({ brokerId, topicId }: Lease): void {
    probe("a handover waits for an ack lease");
    const recalls = this.#recalls.get(brokerId) ?? new Map<Uuid, number>();
    this.#recalls.set(brokerId, recalls.set(topicId, RECALL_HEARTBEATS));
  }

  has(brokerId: number): boolean {
    return this.#recalls.has(brokerId);
  }

  /** Called once for each heartbeat response. */
  announce(brokerId: number): Uuid[] {
    const recalls = this.#recalls.get(brokerId);
    if (recalls === undefined) return [];
    const topicIds = [...recalls.keys()];
    for (const [topicId, left] of recalls) {
      if (left > 1) recalls.set(topicId, left - 1);
      else recalls.delete(topicId);
    }
    if (recalls.size === 0) this.#recalls.delete(brokerId);
    return topicIds;
  }

  /** Whether the record would take a partition from a leaseholder. If so, the lease is recalled. */
  postpones(image: MetadataImage, record: MetadataRecord): boolean {
    if (record.kind !== "partitionChange") return false;
    const { leader, partitionId, topicId } = record.value;
    const lease = { brokerId: image.topicById(topicId)!.partitions[partitionId]!.leader, topicId };
    if (leader === NO_LEADER_CHANGE || leader === lease.brokerId || !isHeld(image, lease)) return false;
    this.recall(lease);
    return true;
  }

  /** Leaves out the steps that have to wait for a lease. */
  *withoutPostponed<Result>(image: MetadataImage, steps: Steps<Result>): Steps<Result> {
    for (const step of steps) yield step.records.some((record) => this.postpones(image, record)) ? EMPTY_STEP : step;
  }
}
