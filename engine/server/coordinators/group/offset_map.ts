/** What belongs to partitions of topics, by group: three maps, none of them ever empty but the outermost. */
export class OffsetMap<Value> {
  readonly #byGroup = new Map<string, Map<string, Map<number, Value>>>();

  get(group: string, topic: string, partition: number): Value | undefined {
    return this.#byGroup.get(group)?.get(topic)?.get(partition);
  }

  set(group: string, topic: string, partition: number, value: Value): void {
    let byTopic = this.#byGroup.get(group);
    if (byTopic === undefined) this.#byGroup.set(group, byTopic = new Map());
    let byPartition = byTopic.get(topic);
    if (byPartition === undefined) byTopic.set(topic, byPartition = new Map());
    byPartition.set(partition, value);
  }

  delete(group: string, topic: string, partition: number): Value | undefined {
    const byTopic = this.#byGroup.get(group);
    const byPartition = byTopic?.get(topic);
    const value = byPartition?.get(partition);
    if (byTopic === undefined || byPartition === undefined || value === undefined) return undefined;
    byPartition.delete(partition);
    if (byPartition.size > 0) return value;
    byTopic.delete(topic);
    if (byTopic.size === 0) this.#byGroup.delete(group);
    return value;
  }

  hasGroup(group: string): boolean {
    return this.#byGroup.has(group);
  }

  /** By topic, then by partition. */
  ofGroup(group: string): ReadonlyMap<string, ReadonlyMap<number, Value>> | undefined {
    return this.#byGroup.get(group);
  }

  *entriesOf(group: string): Generator<readonly [topic: string, partition: number, value: Value]> {
    for (const [topic, byPartition] of this.#byGroup.get(group) ?? []) {
      for (const [partition, value] of byPartition) yield [topic, partition, value];
    }
  }

  /** The group's entries for one topic. */
  ofTopic(group: string, topic: string): ReadonlyMap<number, Value> | undefined {
    return this.#byGroup.get(group)?.get(topic);
  }

  groups(): Iterable<string> {
    return this.#byGroup.keys();
  }
}
