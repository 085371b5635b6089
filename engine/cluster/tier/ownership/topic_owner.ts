import { isSameData } from "../../../core/base/same_data.ts";
import type { Uuid } from "../../../core/base/uuid.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import { ObjectStoreError } from "../../../io/object_store.ts";
import type { TopicImage } from "../../metadata/image.ts";
import { recoveriesOf } from "../../metadata/configs/tiered_topics.ts";
import { ownTopicConfigs } from "../../metadata/configs/topic_configs.ts";
import { TAKE_OVER_ADVICE } from "./ownership.ts";
import type { Ownership } from "./ownership.ts";
import { sharedRun } from "../shared_run.ts";
import { DELETE_ON_DISABLE, REMOTE_STORAGE, isTrue } from "./store_notes.ts";
import type { TopicNote } from "./store_notes.ts";
import type { TierContext } from "../tier_context.ts";

/** All that a check depends on, apart from the store. */
interface Basis {
  readonly note: TopicNote;
  readonly leadsFirst: boolean;
  readonly generation: number;
}

/**
 * TopicOwner: keeps one topic's note in the store current, and refuses if it names another cluster. That is
 * how a recovery fences the cluster that had the topic before. Each request costs money, so the note is read only
 * before the node acts as the owner, and when there is a reason to doubt it.
 *
 * Owner: the Tier. Errors: promises reject with KafkaError.
 */
export class TopicOwner {
  readonly #context: TierContext;
  readonly #ownership: Ownership;
  readonly #topicId: Uuid;
  readonly #check = sharedRun(() => this.#update());
  #takesOver = false;
  /** Null if the topic is unchecked or belongs to another cluster. */
  #checkedAtMs: number | null = null;
  /** Of the last check. Null if that no longer counts. */
  #basis: Basis | null = null;
  /** A broker with older metadata may still overwrite a change, so one more check follows it. */
  #changedAtMs: number | null = null;
  /** The offset at which the metadata log is known to have turned tiering off. */
  #disabledAt = -1;
  #isDisabled = false;

  constructor(context: TierContext, ownership: Ownership, topicId: Uuid) {
    this.#context = context;
    this.#ownership = ownership;
    this.#topicId = topicId;
  }

  /** As of the last checks. */
  get isOwner(): boolean {
    return this.#ownership.isOwner && this.#checkedAtMs !== null;
  }

  /** Whether a user has asked for the deletion of all objects, as of the last check. */
  get isDisabled(): boolean {
    return this.#isDisabled;
  }

  /** Records in the note that the metadata log turns tiering off at `offset`. Resolves to whether that still holds. */
  async markDisabled(offset: number): Promise<boolean> {
    this.#disabledAt = offset;
    await this.confirm();
    return this.#isDisabled;
  }

  /** Resolves to false while the whole node is read-only, which the Tier reports. */
  async poll(isIdle: boolean): Promise<boolean> {
    if (!this.#ownership.isOwner) return false;
    const isChangeRecent = this.#changedAtMs !== null && this.#context.isStale(this.#changedAtMs);
    if (isChangeRecent || !isSameData(this.#basis, this.#currentBasis())) await this.#check();
    else if (!isIdle || this.#checkedAtMs === null) await this.refresh();
    return true;
  }

  /** Checks the topic unless that was done within a task interval. Required before a write to the store. */
  async refresh(): Promise<void> {
    const { clock, intervalMs } = this.#context;
    if (this.#checkedAtMs === null || clock.monotonicMs() - this.#checkedAtMs >= intervalMs) await this.#check();
  }

  /** Makes the next `poll` read the note. */
  doubt(): void {
    this.#basis = null;
  }

  /** Checks ownership of both the store and the topic now. */
  async confirm(): Promise<void> {
    await this.#ownership.confirm();
    await this.#check();
  }

  /** Retries once, because a completed upload is too costly to discard for one failed request. */
  confirmStore(): Promise<void> {
    return this.#ownership.confirm().catch(() => this.#ownership.confirm());
  }

  takeOver(): Promise<void> {
    this.#takesOver = true;
    return this.#check();
  }

  async #update(): Promise<void> {
    const { clock, host, logger, notes } = this.#context;
    const { generation } = this.#ownership;
    const found = await notes.topic(this.#topicId).read();
    const basis = { ...this.#currentBasis(), generation };
    const note = this.#withTiering(basis.note, found);
    // A read-only recovery leaves a note without an owner, which the topic's first cluster may still claim.
    const isUnclaimed =
      found === null || (found.storeId === null && found.heir === undefined && found.recoveries === note.recoveries);
    const isOurs = isUnclaimed || found.storeId === note.storeId;
    if (!isOurs && !this.#takesOver) {
      this.#checkedAtMs = null;
      throw new ObjectStoreError(
        `another cluster owns the remote segments of ${note.name}, so this node only reads them. If ` +
          `that cluster is gone for good, ${TAKE_OVER_ADVICE}`,
      );
    }
    // Brokers may have different defaults, and would overwrite each other's.
    const retention = basis.leadsFirst ? found?.retention : note.retention;
    if (found === null || !isSameData(note, { ...found, retention, tieredAt: note.tieredAt })) {
      // A copy with the earlier configs could delete records that are to be kept now.
      if (found !== null) await this.#ownership.renew();
      await notes.handOver(this.#topicId, note, found?.storeId ?? null, host.environment.random.uuid());
    }
    if (!isOurs) logger.warn("took over the remote segments of a topic", { topic: note.name });
    this.#takesOver = false;
    this.#isDisabled = note.isDisabled === true;
    this.#checkedAtMs = clock.monotonicMs();
    if (!isSameData(basis.note, this.#basis?.note)) this.#changedAtMs = this.#checkedAtMs;
    else if (this.#changedAtMs !== null && this.#context.isStale(this.#changedAtMs)) this.#changedAtMs = null;
    this.#basis = basis;
  }

  #currentBasis(): Basis {
    const leadsFirst = this.#topic.partitions[0]!.leader === this.#context.host.nodeId;
    return { note: this.#describe(), leadsFirst, generation: this.#ownership.generation };
  }

  /** A request to delete the objects outlives the configs that made it, until the topic is tiered again. */
  #withTiering(note: TopicNote, found: TopicNote | null): TopicNote {
    if (isTrue(note.configs[REMOTE_STORAGE])) return { ...note, tieredAt: this.#context.host.image.position.offset };
    const tieredAt = found?.tieredAt;
    const isDisabled =
      isTrue(note.configs[DELETE_ON_DISABLE]) || found?.isDisabled === true || this.#disabledAt > (tieredAt ?? -1);
    return { ...note, tieredAt, ...(isDisabled && { isDisabled }) };
  }

  get #topic(): TopicImage {
    const topic = this.#context.host.image.topicById(this.#topicId);
    if (topic === undefined) throw new KafkaError(ErrorCode.UNKNOWN_TOPIC_ID, "the topic was deleted");
    return topic;
  }

  #describe(): TopicNote {
    const { host } = this.#context;
    const topic = this.#topic;
    const { addingReplicas, replicas } = topic.partitions[0]!;
    const { retentionBytes, retentionMs } = host.logConfigOf(topic);
    const limit = (value: number): string => String(Number.isSafeInteger(value) ? value : -1);
    return {
      name: topic.name,
      storeId: this.#ownership.storeId,
      partitions: topic.partitions.length,
      replicationFactor: replicas.length - addingReplicas.length,
      configs: Object.fromEntries(ownTopicConfigs(host.image, topic)),
      retention: { "retention.ms": limit(retentionMs), "retention.bytes": limit(retentionBytes) },
      recoveries: recoveriesOf(topic.partitions),
    };
  }
}
