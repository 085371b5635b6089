import { partitionOfKey } from "../../cluster/client/partitioner.ts";
import { UsageError } from "../../core/model/errors.ts";
import type { KeyHolder } from "../../database/key_lookup.ts";
import type { SearchKey } from "../../database/keys/index_part.ts";
import type { Stop } from "../../io/async/wait.ts";
import type { BackendTopic, Target, TopicWish } from "./backend.ts";
import type { Session } from "./session.ts";

/** The partitions of one topic as the metadata has them now, and the routing of keys to them. */
export class TopicPartitions {
  readonly session: Session;
  readonly stored: BackendTopic;
  readonly name: string;
  #nextWithoutKey = 0;

  constructor(session: Session, stored: BackendTopic) {
    this.session = session;
    this.stored = stored;
    this.name = stored.name;
  }

  /** Throws KafkaError if the topic has been deleted. */
  get all(): readonly Target[] {
    return this.stored.all;
  }

  /** `index` may be left out if the topic has one partition. */
  at(index: number | undefined): Target {
    const { all } = this;
    const found = index === undefined ? all.length === 1 && all[0] : Number.isInteger(index) && all[index];
    if (found) return found;
    const advice =
      index === undefined ? "offsets are per partition, so name one" : `there is no partition ${String(index)}`;
    throw new UsageError(`topic ${this.name} has partitions 0 to ${all.length - 1}: ${advice}`);
  }

  ofKey(key: Uint8Array, index: number | undefined): Target {
    if (index !== undefined) return this.at(index);
    const { all } = this;
    return all[all.length === 1 ? 0 : partitionOfKey(key, all.length)]!;
  }

  /** One partition or all, including any that turn out to be new, with their `stableEnds`. */
  async withEnds(
    only: Target | null,
    stop: Stop | undefined,
    isNeeded = true,
  ): Promise<{ readonly targets: readonly Target[]; readonly ends: number[] }> {
    for (;;) {
      const targets = only === null ? this.all : [only];
      const ends = await this.stored.stableEnds(targets, stop, isNeeded);
      if (only !== null || this.all.length === targets.length) return { targets, ends };
    }
  }

  /** Each append takes the next partition, so that its records without a key form one batch. */
  nextWithoutKey(index: number | undefined): Target {
    return this.at(index ?? this.#nextWithoutKey++ % this.all.length);
  }
}

/** Creates the topic if it does not exist. */
export async function openPartitions(
  session: Session,
  name: string,
  partitions: number | undefined,
  configs: TopicWish["configs"],
): Promise<TopicPartitions> {
  const verify = (count: number): void => {
    if (count === (partitions ?? count)) return;
    const why = "another count would route keys to other partitions";
    throw new UsageError(`topic ${name} exists with partitions: ${count}, and ${why}: give ${count}, or leave it out`);
  };
  const stored = await session.backend.openTopic(name, { partitionCount: partitions ?? 1, configs, verify });
  return new TopicPartitions(session, stored);
}

/** The partitions that have a committed record of the key, including any that the search itself finds to be new. */
export async function holdersOf(
  key: SearchKey,
  topic: Pick<BackendTopic, "all">,
  withRecords = false,
): Promise<KeyHolder<Target>[]> {
  const { all } = topic;
  for (const target of all) target.refresh();
  const found = all.map((target) => target.locate(key, withRecords));
  const locations = await Promise.all(found);
  if (topic.all.length > all.length) return holdersOf(key, topic, withRecords);
  return locations.flatMap((location, at) => (location === null ? [] : { target: all[at]!, location }));
}
