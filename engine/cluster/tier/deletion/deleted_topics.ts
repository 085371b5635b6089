import type { Uuid } from "../../../core/base/uuid.ts";
import type { KafkaError } from "../../../core/model/errors.ts";
import type { Problem } from "../../../core/model/problem.ts";
import { REMOTE_METADATA_TOPIC } from "../../../core/model/topic_name.ts";
import type { TopicImage } from "../../metadata/image.ts";
import { removedTopics } from "../../metadata/removed_topics.ts";
import { topicsWithCopies } from "../../metadata/configs/tiered_topics.ts";
import type { Catalog } from "../catalog/catalog.ts";
import { deleteSegments } from "./delete_segments.ts";
import type { DisabledTopics } from "./disabled_topics.ts";
import { metadataPartitionOf } from "../catalog/metadata_records.ts";
import type { Ownership } from "../ownership/ownership.ts";
import type { SegmentList } from "../catalog/segment_list.ts";
import { inGroups, listCopies, removeCopies } from "../objects/stored_segments.ts";
import { onlyKafkaErrors } from "../tier_context.ts";
import type { TierContext } from "../tier_context.ts";

/** A topic that the store or the catalog has, and the metadata does not. */
interface Absent {
  name: string | undefined;
  state: "deleted" | "unexplained" | "foreign";
  sinceMs: number;
}

/**
 * DeletedTopics: removes the objects of deleted topics. That the metadata lacks a topic proves nothing, since
 * it may be old or rebuilt. A node must have seen the deletion, or find it in its metadata log. It then marks
 * the topic's note for the other nodes.
 *
 * Owner: the Tier. Errors: promises reject with KafkaError.
 */
export class DeletedTopics {
  readonly #context: TierContext;
  readonly #catalog: Catalog;
  readonly #ownership: Ownership;
  readonly #disabled: DisabledTopics;
  readonly #absent = new Map<Uuid, Absent>();
  /** Maps untiered topics that have remote segments, and are not set to delete them, to when they were noticed. */
  #untiered = new Map<string, number>();

  constructor(context: TierContext, catalog: Catalog, ownership: Ownership, disabled: DisabledTopics) {
    this.#context = context;
    this.#catalog = catalog;
    this.#ownership = ownership;
    this.#disabled = disabled;
  }

  sawDeletion({ id, name }: TopicImage): void {
    this.#absent.set(id, { name, state: "deleted", sinceMs: this.#context.clock.monotonicMs() });
  }

  /** Reports only lasting mismatches: a recent one may be a change that this node has not replayed yet. */
  *problems(): Generator<Problem> {
    for (const [id, { name = id, sinceMs, state }] of this.#absent) {
      if (state !== "unexplained" || !this.#context.isStale(sinceMs)) continue;
      const advice =
        "bring it back with `millrace recover-topics --remote URL`, and delete it then if it is not needed";
      yield {
        kind: "remote_data_unused",
        topic: name,
        reason: `the store has topic ${id}, which the metadata lacks: ${advice}`,
      };
    }
    for (const [topic, sinceMs] of this.#untiered) {
      const reason = "it is not tiered, but has remote segments: remote.log.delete.on.disable=true deletes them";
      if (this.#context.isStale(sinceMs)) yield { kind: "remote_data_unused", topic, reason };
    }
  }

  /** `noted` are the topics with a note in the store. Tries every topic, then rejects with the first error. */
  async sweep(noted: ReadonlySet<Uuid>): Promise<void> {
    const { clock, host } = this.#context;
    const failures: KafkaError[] = [];
    const fail = (error: unknown): void => void failures.push(onlyKafkaErrors(error));
    const lists = Map.groupBy(await this.#ledLists(fail), ({ partition }) => partition.topicId);
    for (const id of noted) await this.#disabled.examine(id).catch(fail);
    const stored = new Set([...noted, ...lists.keys()]);
    const { image } = host;
    const sinceMs = clock.monotonicMs();
    const fresh = [...stored].filter((id) => image.topicById(id) === undefined && !this.#absent.has(id));
    const removed = removedTopics(host.environment.disk, host.dir, fresh, image.position.offset);
    for (const id of fresh)
      this.#absent.set(id, { name: undefined, state: removed.has(id) ? "deleted" : "unexplained", sinceMs });
    const tended = new Set([...topicsWithCopies(image), ...this.#disabled.topics].map(({ id }) => id));
    const untiered = [...lists.keys()].filter((id) => !tended.has(id)).flatMap((id) => image.topicById(id)?.name ?? []);
    this.#untiered = new Map(untiered.map((name) => [name, this.#untiered.get(name) ?? sinceMs]));
    for (const [id, absent] of this.#absent) {
      const isOver = host.image.topicById(id) !== undefined || (!stored.has(id) && absent.state !== "deleted");
      if (isOver) this.#absent.delete(id);
      else if (absent.state !== "foreign") await this.#sweepTopic(id, absent, lists.get(id) ?? []).catch(fail);
    }
    if (failures.length > 0) throw failures[0];
  }

  /** Returns the non-empty lists in the catalog partitions that this node leads. */
  async #ledLists(fail: (error: unknown) => void): Promise<SegmentList[]> {
    const { host } = this.#context;
    const topic = host.image.topic(REMOTE_METADATA_TOPIC);
    const found: SegmentList[] = [];
    for (const [index, { leader }] of topic?.partitions.entries() ?? []) {
      if (host.peers !== null && leader !== host.nodeId) continue;
      const lists = (await this.#catalog.refreshAll(topic!, index).catch(fail)) ?? new Map<string, SegmentList>();
      for (const [key, list] of lists) {
        // Adding catalog partitions changes the mapping and orphans earlier records.
        if (metadataPartitionOf(list.partition, topic!.partitions.length) !== index) continue;
        if (list.all.length > 0) found.push(list);
        else if (host.image.topicById(list.partition.topicId) === undefined) lists.delete(key);
      }
    }
    return found;
  }

  async #sweepTopic(topicId: Uuid, absent: Absent, lists: readonly SegmentList[]): Promise<void> {
    const context = this.#context;
    const catalog = this.#catalog;
    const { logger, notes } = context;
    const note = await notes.topic(topicId).read();
    const topic = (absent.name ??= note?.name ?? lists[0]?.partition.topic);
    if (topic === undefined) return void this.#absent.delete(topicId);
    if (note !== null && note.storeId !== this.#ownership.storeId) absent.state = "foreign";
    else if (note?.isDeleted === true) absent.state = "deleted";
    if (absent.state !== "deleted") return;
    await this.#ownership.confirm();
    if (note !== null && note.isDeleted !== true) await notes.topic(topicId).write({ ...note, isDeleted: true });
    for (const { all, copying, partition } of lists) {
      const segments = all.filter((segment) => !copying.has(segment.id) || catalog.isStale(segment));
      if (segments.length === 0) continue;
      await deleteSegments(context, catalog, partition, segments);
      const fields = { topic, partition: partition.index, segments: segments.length };
      logger.info("remote segments of a deleted topic were deleted", fields);
    }
    if (lists.length > 0 || !context.isStale(absent.sinceMs)) return;
    // Remove the objects that the catalog did not list. The note goes last, so an interrupted sweep is repeated.
    await removeCopies(notes, await listCopies(notes, { topic, topicId }));
    await inGroups(await notes.objects.list(notes.partitionsFolder(topicId)), ({ key }) => notes.objects.remove(key));
    await notes.topic(topicId).remove();
    this.#absent.delete(topicId);
  }
}
