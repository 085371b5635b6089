import type { CommittedOffset } from "../coordinators/group/committed_offset.ts";
import type { Group } from "../coordinators/group/group.ts";
import type { GroupCoordinator } from "../coordinators/group/group_coordinator.ts";
import type { OffsetStore } from "../coordinators/group/offset_store.ts";
import type { SharePartitions } from "../coordinators/share/share_partitions.ts";
import type { Turn } from "../../io/async/turn.ts";
import type { Allowance } from "./allowance.ts";
import { encodeLabels } from "./exposition.ts";
import type { Exposition } from "./exposition.ts";
import type { PartitionEnds } from "../../cluster/store/partition_ends.ts";

/** A client-chosen group id can be 32 KB long and is repeated in every sample of the group. */
const GROUP_ID_LENGTH_MAX = 500;

/** The number of offsets added between clock checks. */
const OFFSETS_PER_CLOCK_CHECK = 16;

export interface GroupAllowances {
  readonly groups: Allowance;
  /** Pairs of a group and a topic. */
  readonly subscriptions: Allowance;
  readonly offsets: Allowance;
}

/** The progress of exporting a group's offsets for one topic. */
interface Subscription {
  readonly topic: string;
  readonly labels: Uint8Array;
  readonly left: Iterator<[partition: number, CommittedOffset], unknown>;
  offsetSum: number;
  /** NaN if an end offset is unknown, so that the sum is omitted rather than understated. */
  lagSum: number;
}

function familiesOf(exposition: Exposition) {
  const gauge = (name: string, help: string) => exposition.gauge(`kafka_consumergroup_${name}`, help);
  return {
    members: gauge("members", "Number of members"),
    offset: gauge("current_offset", "Committed offset"),
    offsetSum: gauge("current_offset_sum", "Sum of the committed offsets of a topic"),
    lag: gauge("lag", "Consumer lag, in records"),
    lagSum: gauge("lag_sum", "Consumer lag of a topic, in records"),
  };
}

/** Adds the groups that this broker coordinates to one scrape. It never waits for a write. */
export class GroupMetrics {
  readonly #of: ReturnType<typeof familiesOf>;
  readonly #allowed: GroupAllowances;
  readonly #ends: PartitionEnds;
  readonly #subscriptions: Subscription[] = [];

  constructor(exposition: Exposition, allowed: GroupAllowances, ends: PartitionEnds) {
    this.#of = familiesOf(exposition);
    this.#allowed = allowed;
    this.#ends = ends;
  }

  async addAll(coordinator: GroupCoordinator, turn: Turn): Promise<void> {
    for (const { committed, group } of coordinator.loadedGroups()) {
      if (turn.isOver) await turn.next();
      this.#addGroup(group, committed);
    }
    await this.#ends.ask();
    for (const subscription of this.#subscriptions) {
      do if (turn.isOver) await turn.next();
      while (this.#addSome(subscription));
    }
  }

  #addGroup(group: Group, committed: ReturnType<OffsetStore["ofGroup"]>): void {
    const { groupId: consumergroup, memberCount } = group;
    const isTooLong = consumergroup.length > GROUP_ID_LENGTH_MAX;
    if (isTooLong) this.#allowed.groups.leftOut++;
    if (isTooLong || !this.#allowed.groups.take()) return;
    this.#of.members.add(memberCount, { consumergroup });
    for (const [topic, offsets] of committed ?? []) {
      if (!this.#allowed.subscriptions.take()) continue;
      const labels = encodeLabels({ consumergroup, topic });
      this.#subscriptions.push({ topic, labels, left: offsets.entries(), offsetSum: 0, lagSum: 0 });
      this.#ends.want(topic, offsets.keys());
    }
  }

  /** Returns false when the subscription has no more offsets. */
  #addSome(subscription: Subscription): boolean {
    const { labels, left, topic } = subscription;
    const ends = this.#ends.knownOf(topic);
    for (let count = 0; count < OFFSETS_PER_CLOCK_CHECK; count++) {
      const next = left.next();
      if (next.done === true) {
        this.#of.offsetSum.addLabelled(subscription.offsetSum, labels);
        if (!Number.isNaN(subscription.lagSum)) this.#of.lagSum.addLabelled(subscription.lagSum, labels);
        return false;
      }
      const [partition, { offset }] = next.value;
      if (offset < 0) continue;
      const lag = Math.max(0, (ends[partition] ?? this.#ends.ofReplica(topic, partition) ?? NaN) - offset);
      subscription.offsetSum += offset;
      subscription.lagSum += lag;
      if (!this.#allowed.offsets.take()) continue;
      this.#of.offset.addOfPartition(offset, partition, labels);
      if (!Number.isNaN(lag)) this.#of.lag.addOfPartition(lag, partition, labels);
    }
    return true;
  }
}

export function addDeadLetters(
  exposition: Exposition,
  { deadLetterCounts, pendingDeadLetters }: SharePartitions,
): void {
  const { dropped, retries, written } = deadLetterCounts;
  exposition.gauge("millrace_dead_letter_pending", "Records that wait for their dead letter").add(pendingDeadLetters);
  const counter = (name: string, help: string) => exposition.counter(`millrace_dead_letter_${name}_total`, help);
  counter("records", "Records that share groups have written to dead-letter queues").add(written);
  counter("drops", "Records that were archived although their dead letter could not be written").add(dropped);
  counter("retries", "Failed writes to dead-letter queues that are repeated").add(retries);
}
