import type { CommittedOffset } from "../../group/committed_offset.ts";
import type { GroupCoordinator } from "../../group/group_coordinator.ts";
import type { Turn } from "../../io/turn.ts";
import type { Store } from "../../store/store.ts";
import type { Allowance } from "./allowance.ts";
import { encodeLabels } from "./exposition.ts";
import type { Exposition } from "./exposition.ts";
import { PartitionEnds } from "./partition_ends.ts";

/** Clients choose it, up to 32 KB long, and it stands in every line of its group. */
const GROUP_ID_LENGTH_MAX = 500;

/** Offsets that are added before the clock is looked at. */
const OFFSETS_A_LOOK = 16;

export interface GroupAllowances {
  readonly groups: Allowance;
  /** Pairs of a group and a topic. */
  readonly subscriptions: Allowance;
  readonly offsets: Allowance;
}

interface Subscription {
  readonly topic: string;
  readonly labels: Uint8Array;
  readonly offsets: ReadonlyMap<number, CommittedOffset>;
}

/** GroupMetrics: what one page says of the groups that this broker coordinates. It waits for no write. */
export class GroupMetrics {
  readonly #page: Exposition;
  readonly #store: Store;
  readonly #allowed: GroupAllowances;
  readonly #ends: PartitionEnds;

  constructor(page: Exposition, store: Store, allowed: GroupAllowances) {
    this.#page = page;
    this.#store = store;
    this.#allowed = allowed;
    this.#ends = new PartitionEnds(store);
  }

  async addAll(coordinator: GroupCoordinator, turn: Turn): Promise<void> {
    const members = this.#page.gauge("kafka_consumergroup_members", "Number of members");
    const subscriptions: Subscription[] = [];
    for (const { group: { groupId: consumergroup, memberCount }, committed } of coordinator.loadedGroups()) {
      if (turn.isOver) await turn.next();
      const isTooLong = consumergroup.length > GROUP_ID_LENGTH_MAX;
      if (isTooLong) this.#allowed.groups.leftOut++;
      if (isTooLong || !this.#allowed.groups.take()) continue;
      members.add(memberCount, { consumergroup });
      for (const [topic, offsets] of committed ?? []) {
        if (!this.#allowed.subscriptions.take()) continue;
        subscriptions.push({ topic, labels: encodeLabels({ consumergroup, topic }), offsets });
        if (this.#store.peers !== null) this.#ends.want(topic, offsets.keys());
      }
    }
    await this.#ends.ask();
    await this.#addOffsets(subscriptions, turn);
  }

  async #addOffsets(subscriptions: readonly Subscription[], turn: Turn): Promise<void> {
    const gauge = (name: string, help: string) => this.#page.gauge(`kafka_consumergroup_${name}`, help);
    const current = gauge("current_offset", "Committed offset");
    const currentSum = gauge("current_offset_sum", "Committed offsets of a topic together");
    const lag = gauge("lag", "Records behind the committed offset");
    const lagSum = gauge("lag_sum", "Records behind the committed offsets of a topic");
    let looked = 0;
    for (const { labels, offsets, topic } of subscriptions) {
      let [offsetSum, behindSum] = [0, 0];
      for (const [partition, { offset }] of offsets) {
        if (++looked % OFFSETS_A_LOOK === 0 && turn.isOver) await turn.next();
        if (offset < 0) continue;
        // NaN where the end is not known: no sum is better than one that is too low.
        const behind = Math.max(0, (this.#ends.of(topic, partition) ?? NaN) - offset);
        offsetSum += offset;
        behindSum += behind;
        if (!this.#allowed.offsets.take()) continue;
        current.addOfPartition(offset, partition, labels);
        if (!Number.isNaN(behind)) lag.addOfPartition(behind, partition, labels);
      }
      currentSum.addLabelled(offsetSum, labels);
      if (!Number.isNaN(behindSum)) lagSum.addLabelled(behindSum, labels);
    }
  }
}
