type ByTopic<Value> = Map<string, Map<number, Value>>;
/** Topic, partition, value, and so on. Two Maps would take more than all else of an idle group. */
type Row<Value> = (string | number | Value)[];

const COLUMNS = 3;
const ROW_ENTRIES_MAX = 8;
const TOPIC_MAP_BYTES = 300;

/** What belongs to partitions of topics, by group. A group without entries takes no memory. */
export class OffsetMap<Value> {
  readonly #byGroup = new Map<string, ByTopic<Value> | Row<Value>>();
  readonly #weigh: (value: Value) => number;
  #bytes = 0;

  constructor(weigh: (value: Value) => number) {
    this.#weigh = weigh;
  }

  /** An estimate. */
  get bytes(): number {
    return this.#bytes;
  }

  get(group: string, topic: string, partition: number): Value | undefined {
    const held = this.#byGroup.get(group);
    if (!Array.isArray(held)) return held?.get(topic)?.get(partition);
    return held[placeIn(held, topic, partition) + 2] as Value | undefined;
  }

  set(group: string, topic: string, partition: number, value: Value): void {
    const before = this.get(group, topic, partition);
    this.#bytes += this.#weigh(value) - (before === undefined ? 0 : this.#weigh(before));
    const held = this.#byGroup.get(group) ?? [];
    if (!Array.isArray(held)) {
      if (!held.has(topic)) this.#bytes += TOPIC_MAP_BYTES;
      return put(held, topic, partition, value);
    }
    if (before !== undefined) return void (held[placeIn(held, topic, partition) + 2] = value);
    const row = held.concat([topic, partition, value]);
    if (row.length <= COLUMNS * ROW_ENTRIES_MAX) return void this.#byGroup.set(group, row);
    const byTopic = byTopicOf(row);
    this.#bytes += TOPIC_MAP_BYTES * byTopic.size;
    this.#byGroup.set(group, byTopic);
  }

  delete(group: string, topic: string, partition: number): Value | undefined {
    const value = this.get(group, topic, partition);
    if (value === undefined) return undefined;
    this.#bytes -= this.#weigh(value);
    const held = this.#byGroup.get(group)!;
    if (Array.isArray(held)) held.splice(placeIn(held, topic, partition), COLUMNS);
    else if (held.get(topic)!.delete(partition) && held.get(topic)!.size === 0) {
      held.delete(topic);
      this.#bytes -= TOPIC_MAP_BYTES;
    }
    if ((Array.isArray(held) ? held.length : held.size) === 0) this.#byGroup.delete(group);
    return value;
  }

  hasGroup(group: string): boolean {
    return this.#byGroup.has(group);
  }

  /** By topic, then by partition. It may not show later changes. */
  ofGroup(group: string): ReadonlyMap<string, ReadonlyMap<number, Value>> | undefined {
    const held = this.#byGroup.get(group);
    return Array.isArray(held) ? byTopicOf(held) : held;
  }

  /** Each value is current when it is yielded, so the caller may pause. */
  *entriesOf(group: string, onlyTopic?: string): Generator<readonly [topic: string, partition: number, value: Value]> {
    const byTopic = this.ofGroup(group);
    for (const topic of onlyTopic === undefined ? byTopic?.keys() ?? [] : [onlyTopic]) {
      for (const partition of byTopic?.get(topic)?.keys() ?? []) {
        const value = this.get(group, topic, partition);
        if (value !== undefined) yield [topic, partition, value];
      }
    }
  }

  groups(): Iterable<string> {
    return this.#byGroup.keys();
  }
}

/** The row's length if it has no such entry. */
function placeIn<Value>(row: Row<Value>, topic: string, partition: number): number {
  let at = 0;
  while (at < row.length && (row[at + 1] !== partition || row[at] !== topic)) at += COLUMNS;
  return at;
}

function byTopicOf<Value>(row: Row<Value>): ByTopic<Value> {
  const byTopic: ByTopic<Value> = new Map();
  for (let at = 0; at < row.length; at += COLUMNS) {
    put(byTopic, row[at] as string, row[at + 1] as number, row[at + 2] as Value);
  }
  return byTopic;
}

function put<Value>(byTopic: ByTopic<Value>, topic: string, partition: number, value: Value): void {
  const byPartition = byTopic.get(topic);
  if (byPartition === undefined) byTopic.set(topic, new Map([[partition, value]]));
  else byPartition.set(partition, value);
}
