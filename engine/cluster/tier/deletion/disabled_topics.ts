import type { Uuid } from "../../../core/base/uuid.ts";
import type { TopicImage } from "../../metadata/image.ts";
import { disablingOffset } from "./disabling_record.ts";
import type { Ownership } from "../ownership/ownership.ts";
import type { TierContext } from "../tier_context.ts";
import type { TopicOwner } from "../ownership/topic_owner.ts";

/**
 * DisabledTopics: finds the topics whose tiering was turned off, and whose configs no longer say so. That a topic with
 * objects is not tiered proves nothing, since the metadata may be old. A node must find the change in its metadata log.
 * It then marks the topic's note for the other nodes, and for the time when the log no longer has the change.
 *
 * Owner: the Tier, whose replicas delete the objects. Errors: promises reject with KafkaError.
 */
export class DisabledTopics {
  readonly #context: TierContext;
  readonly #ownership: Ownership;
  readonly #ownerOf: (topicId: Uuid) => TopicOwner;
  readonly #disabled = new Set<Uuid>();
  /** The result of each search, because one reads the whole log. */
  readonly #offsets = new Map<Uuid, number | null>();
  #configured: ReadonlySet<Uuid> = new Set();

  constructor(context: TierContext, ownership: Ownership, ownerOf: (topicId: Uuid) => TopicOwner) {
    this.#context = context;
    this.#ownership = ownership;
    this.#ownerOf = ownerOf;
  }

  get topics(): TopicImage[] {
    return [...this.#disabled].flatMap((id) => this.#context.host.image.topicById(id) ?? []);
  }

  /** `configured` are the topics whose configs say what to do with their objects. */
  follow(configured: readonly TopicImage[]): void {
    this.#configured = new Set(configured.map(({ id }) => id));
    for (const known of [this.#disabled, this.#offsets]) {
      for (const id of known.keys()) if (!this.#isCandidate(id)) known.delete(id);
    }
  }

  /** For a topic that has a note in the store. */
  async examine(topicId: Uuid): Promise<void> {
    if (!this.#isCandidate(topicId) || this.#disabled.has(topicId)) return;
    const { host, notes } = this.#context;
    const note = await notes.topic(topicId).read();
    if (note?.storeId !== this.#ownership.storeId || !this.#isCandidate(topicId)) return;
    if (note.isDisabled !== true) {
      // This node lags, so a search would come too early.
      if ((note.tieredAt ?? -1) > host.image.position.offset) return;
      if (!this.#offsets.has(topicId)) this.#offsets.set(topicId, disablingOffset(host, note));
      const offset = this.#offsets.get(topicId) ?? null;
      if (offset === null || !(await this.#ownerOf(topicId).markDisabled(offset))) return;
    }
    if (this.#isCandidate(topicId)) this.#disabled.add(topicId);
  }

  #isCandidate(topicId: Uuid): boolean {
    return !this.#configured.has(topicId) && this.#context.host.image.topicById(topicId) !== undefined;
  }
}
