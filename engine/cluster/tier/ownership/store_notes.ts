/** The JSON objects that Millrace keeps below `PREFIX/millrace/`, beside the segments. */
import type { Uuid } from "../../../core/base/uuid.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import type { Offset } from "../../../core/model/offsets.ts";
import { ObjectStoreError } from "../../../io/object_store.ts";
import type { PartitionId } from "../catalog/remote_segment.ts";
import type { Transfers } from "../transfer/transfers.ts";
import { parseJsonObject } from "../../../core/base/json_object.ts";
import { scans } from "../../../io/scans.ts";

/** Names the cluster that may write. Its `claim` changes regularly, so an old copy does not know it. */
export interface OwnerMarker {
  readonly claim: Uuid;
  readonly clusterId: string;
  readonly nodeId: number;
  readonly time: string;
}

/** All that a recovery needs to create the topic again. */
export interface TopicNote {
  readonly name: string;
  /** The owner's store ID; null if the topic has no owner. */
  readonly storeId: Uuid | null;
  /**
   * The cluster ID in an unfinished takeover of an earlier release. Clusters share such IDs, so it gives no
   * permissions.
   */
  readonly heir?: string | undefined;
  readonly partitions: number;
  readonly replicationFactor: number;
  readonly configs: Readonly<Record<string, string>>;
  /** The retention in force, which may come from the brokers' defaults. */
  readonly retention: Readonly<Record<string, string>>;
  /** How often the topic was recovered from the store. */
  readonly recoveries: number;
  readonly isDeleted?: boolean;
  /** A metadata offset at which the topic was tiered. Turning tiering off before it says nothing about the objects. */
  readonly tieredAt?: number | undefined;
  /** A user has turned tiering off, and so has asked for the deletion of the topic's objects. */
  readonly isDisabled?: boolean;
}

export const REMOTE_STORAGE = "remote.storage.enable";
export const DELETE_ON_DISABLE = "remote.log.delete.on.disable";

/** Reads the text of a boolean config, from a note or from a metadata record. */
export function isTrue(text: string | null | undefined): boolean {
  return text?.trim().toLowerCase() === "true";
}

export interface PartitionNote {
  /** The log start in the first note. That is no proof that anybody has deleted earlier records. */
  readonly firstOffset: Offset;
  /** Written before any object below it is deleted. */
  readonly logStartOffset: Offset;
  /** Segments with records that a restore has discarded. */
  readonly dropped: readonly Uuid[];
  readonly purged?: PurgeMark;
}

/** The store has nothing left that the erasures below this offset, in the log of this epoch's leader, have erased. */
export interface PurgeMark {
  readonly below: number;
  readonly leaderEpoch: number;
}

export type SmallObjects = Pick<Transfers, "get" | "list" | "put" | "remove">;

const VERSION = 1;

/** One object. Promises reject with KafkaError. */
class Note<Content extends object> {
  readonly key: string;
  readonly #objects: SmallObjects;
  readonly #types: Readonly<Record<string, string>>;
  readonly #checkedPart: ((content: Content) => object) | null;

  /** An earlier release keeps the CRC when it derives a note from the previous one, so it must not change that part. */
  constructor(
    objects: SmallObjects,
    key: string,
    types: Readonly<Record<string, string>>,
    checkedPart: ((content: Content) => object) | null = null,
  ) {
    this.#checkedPart = checkedPart;
    this.key = key;
    this.#objects = objects;
    this.#types = types;
  }

  /** Resolves to null if the store reports that the object does not exist. */
  async read(): Promise<Content | null> {
    const bytes = await this.#objects.get(this.key).catch(nullIfMissing);
    if (bytes === null) return null;
    const { crc, version, ...content } = parseJsonObject(bytes) ?? {};
    const hasFields = Object.entries(this.#types).every(
      ([name, type]) => content[name] !== null && typeof content[name] === type,
    );
    const isIntact = crc === undefined || crc === this.#crcOf(content as Content);
    if (version === VERSION && hasFields && isIntact) return content as Content;
    throw new KafkaError(ErrorCode.CORRUPT_MESSAGE, `${this.key} is damaged, or from a later release`);
  }

  write(content: Content): Promise<void> {
    const note = { version: VERSION, ...content, crc: this.#crcOf(content) };
    return this.#objects.put(this.key, Buffer.from(JSON.stringify(note)));
  }

  remove(): Promise<void> {
    return this.#objects.remove(this.key);
  }

  #crcOf(content: Content): number | undefined {
    if (this.#checkedPart === null) return undefined;
    const bytes = Buffer.from(JSON.stringify(this.#checkedPart(content)));
    return scans().crc32c(bytes, 0, bytes.length);
  }
}

export class StoreNotes {
  readonly objects: SmallObjects;
  readonly prefix: string;
  readonly folder: string;

  constructor(objects: SmallObjects, prefix: string) {
    this.objects = objects;
    this.prefix = prefix;
    this.folder = `${prefix}millrace/`;
  }

  owner(storeId: Uuid): Note<OwnerMarker> {
    return new Note(this.objects, `${this.folder}owners/${storeId}.json`, { claim: "string" });
  }

  /** See challenge.ts. */
  challenge(storeId: Uuid): Note<{ readonly id: Uuid }> {
    return new Note(this.objects, `${this.folder}challenges/${storeId}.json`, { id: "string" });
  }

  /** Writes the note of a topic's new owner. The challenge makes the former one read its notes again. */
  async handOver(topicId: Uuid, note: TopicNote, formerStoreId: Uuid | null, challengeId: Uuid): Promise<void> {
    await this.topic(topicId).write(note);
    if (formerStoreId === null || formerStoreId === note.storeId) return;
    await this.challenge(formerStoreId).write({ id: challengeId });
  }

  topic(topicId: Uuid): Note<TopicNote> {
    const types = { name: "string", partitions: "number", recoveries: "number", configs: "object" };
    return new Note(this.objects, `${this.folder}topics/${topicId}.json`, types, ({ configs, retention }) => [
      configs,
      retention,
    ]);
  }

  partition({ index, topicId }: PartitionId): Note<PartitionNote> {
    const types = { logStartOffset: "number", dropped: "object" };
    return new Note(this.objects, `${this.partitionsFolder(topicId)}${index}.json`, types, (note) => note);
  }

  partitionsFolder(topicId: Uuid): string {
    return `${this.folder}partitions/${topicId}/`;
  }

  async topicIds(): Promise<Uuid[]> {
    const listed = await this.objects.list(`${this.folder}topics/`);
    return listed.flatMap(({ key }) => (/\/([\w-]{22})\.json$/.exec(key)?.[1] as Uuid | undefined) ?? []);
  }
}

export function nullIfMissing(error: unknown): null {
  if (error instanceof ObjectStoreError && error.isMissing) return null;
  throw error;
}
