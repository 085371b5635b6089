import { SetMap } from "../../../core/base/set_map.ts";

/**
 * The groups that depend on each topic, so that a topic's change does not visit the other groups. A changed
 * group is indexed at the next lookup, because a rebalance changes it once for each member.
 */
export class SubscriberIndex {
  readonly #topicsOf: (groupId: string) => Iterable<string>;
  readonly #groupsByTopic = new SetMap<string, string>();
  readonly #topicsByGroup = new Map<string, readonly string[]>();
  readonly #changed = new Set<string>();

  constructor(topicsOf: (groupId: string) => Iterable<string>) {
    this.#topicsOf = topicsOf;
  }

  invalidate(groupId: string): void {
    this.#changed.add(groupId);
  }

  remove(groupId: string): void {
    for (const topic of this.#topicsByGroup.get(groupId) ?? []) this.#groupsByTopic.delete(topic, groupId);
    this.#topicsByGroup.delete(groupId);
    this.#changed.delete(groupId);
  }

  groupsOf(topics: readonly string[]): Set<string> {
    const groupIds = new Set<string>();
    if (topics.length === 0) return groupIds;
    for (const groupId of this.#changed) this.#index(groupId);
    if (this.#topicsByGroup.size === 0) return groupIds;
    for (const topic of topics) for (const groupId of this.#groupsByTopic.get(topic)) groupIds.add(groupId);
    return groupIds;
  }

  #index(groupId: string): void {
    this.remove(groupId);
    const topics = [...this.#topicsOf(groupId)];
    this.#topicsByGroup.set(groupId, topics);
    for (const topic of topics) this.#groupsByTopic.add(topic, groupId);
  }
}
