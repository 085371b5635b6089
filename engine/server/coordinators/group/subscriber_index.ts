import { SetMap } from "../../../core/base/set_map.ts";

/** Bounds what a lookup has to index first, as after a load. */
const CHANGED_MAX = 32;

/**
 * The groups that depend on each topic, so that a topic's change does not visit the other groups. A changed
 * group is indexed later, because a rebalance changes it once for each member.
 */
export class SubscriberIndex {
  readonly #topicsOf: (groupId: string) => Iterable<string>;
  readonly #groupsByTopic = new SetMap<string, string>();
  readonly #topicsByGroup = new Map<string, readonly string[]>();
  readonly #changed = new Set<string>();

  constructor(topicsOf: (groupId: string) => Iterable<string>) {
    this.#topicsOf = topicsOf;
  }

  /** Call it before the group changes. */
  invalidate(groupId: string): void {
    if (this.#changed.size >= CHANGED_MAX && !this.#changed.has(groupId)) this.#indexChanged();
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
    this.#indexChanged();
    if (this.#topicsByGroup.size === 0) return groupIds;
    for (const topic of topics) for (const groupId of this.#groupsByTopic.get(topic)) groupIds.add(groupId);
    return groupIds;
  }

  #indexChanged(): void {
    for (const groupId of this.#changed) this.#index(groupId);
  }

  #index(groupId: string): void {
    this.remove(groupId);
    const topics = [...this.#topicsOf(groupId)];
    if (topics.length > 0) this.#topicsByGroup.set(groupId, topics);
    for (const topic of topics) this.#groupsByTopic.add(topic, groupId);
  }
}
