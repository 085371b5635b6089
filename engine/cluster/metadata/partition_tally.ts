/** What is counted of a PartitionImage. */
interface Counted {
  readonly leader: number;
  readonly replicas: readonly number[];
  readonly isr: readonly number[];
  readonly addingReplicas: readonly number[];
  readonly removingReplicas: readonly number[];
  readonly eligibleLeaderReplicas: readonly number[];
  readonly lastKnownElr: readonly number[];
}

/** The leader of a partition that has none. */
const NOBODY = -1;

/**
 * PartitionTally: counts over all partitions of an image, so that nobody has to walk them to learn that there is
 * nothing to do. Only the ImageDelta that made a copy changes it, before the image exists.
 */
export class PartitionTally {
  readonly #replicas: Map<number, number>;
  readonly #leaders: Map<number, number>;
  readonly #electable: Map<number, number>;
  #reassigning: number;
  #unpreferred: number;
  #withElr: number;

  constructor(base: PartitionTally | null) {
    this.#replicas = new Map(base === null ? [] : base.#replicas);
    this.#leaders = new Map(base === null ? [] : base.#leaders);
    this.#electable = new Map(base === null ? [] : base.#electable);
    this.#reassigning = base?.reassigning ?? 0;
    this.#unpreferred = base?.unpreferred ?? 0;
    this.#withElr = base?.withElr ?? 0;
  }

  replicasOn(brokerId: number): number {
    return this.#replicas.get(brokerId) ?? 0;
  }

  ledBy(brokerId: number): number {
    return this.#leaders.get(brokerId) ?? 0;
  }

  /** Partitions that have the broker in their ISR or among their eligible leader replicas. */
  electableOn(brokerId: number): number {
    return this.#electable.get(brokerId) ?? 0;
  }

  get leaderless(): number {
    return this.ledBy(NOBODY);
  }

  get reassigning(): number {
    return this.#reassigning;
  }

  /** Partitions that are not led by their first replica, including the leaderless ones. */
  get unpreferred(): number {
    return this.#unpreferred;
  }

  /** Partitions with eligible leader replicas, or a last known leader. */
  get withElr(): number {
    return this.#withElr;
  }

  /** Counts a topic's partitions as `now` instead of `before`. Partitions that both share cost a comparison. */
  replace(before: readonly Counted[], now: readonly Counted[]): void {
    const length = Math.max(before.length, now.length);
    for (let index = 0; index < length; index++) {
      const old = before[index];
      const next = now[index];
      if (old === next) continue;
      const hasMoved = old?.replicas !== next?.replicas;
      if (old !== undefined) this.#count(old, -1, hasMoved);
      if (next !== undefined) this.#count(next, 1, hasMoved);
    }
  }

  #count(partition: Counted, sign: number, hasMoved: boolean): void {
    const { addingReplicas, eligibleLeaderReplicas, lastKnownElr, leader, removingReplicas, replicas } = partition;
    if (eligibleLeaderReplicas.length + lastKnownElr.length > 0) this.#withElr += sign;
    if (hasMoved) for (const id of replicas) this.#replicas.set(id, this.replicasOn(id) + sign);
    for (const id of partition.isr) this.#electable.set(id, this.electableOn(id) + sign);
    for (const id of eligibleLeaderReplicas) this.#electable.set(id, this.electableOn(id) + sign);
    this.#leaders.set(leader, this.ledBy(leader) + sign);
    if (addingReplicas.length + removingReplicas.length > 0) this.#reassigning += sign;
    if (leader !== replicas[0]) this.#unpreferred += sign;
  }
}
