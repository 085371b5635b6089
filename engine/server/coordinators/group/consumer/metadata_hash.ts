import type { Uuid } from "../../../../core/base/uuid.ts";
import { UUID_BYTES, uuidToBytes } from "../../../../core/base/uuid.ts";
import { xxh3 } from "../../../../io/crypto/xxh3.ts";
import type { TopicImage } from "../../../../cluster/metadata/image.ts";
import type { Topics } from "./topics.ts";

/**
 * The hash of what a group's assignment depends on: the topics it is subscribed to, their ids, partitions and
 * racks. A group epoch is stored with it; when it comes out differently the epoch goes up (KIP-1101).
 *
 *   topic  XXH3 of  0x00 | id, its halves | name | partition count | for each: its number, its racks
 *   group  XXH3 of  the topics' hashes, by topic name
 *
 * Integers are little endian, texts are UTF-16 followed by their length. Kafka computes the same.
 */
export type MetadataHash = bigint;

/** Of a group whose topics do not exist. */
export const NO_HASH: MetadataHash = 0n;

const MAGIC = 0;
const UUID_HALF = UUID_BYTES / 2;

/** Hashes of topics, kept for as long as the topic is the same object of the metadata image. */
const hashes = new WeakMap<TopicImage, { readonly racks: string; readonly hash: bigint }>();

export function metadataHash(names: Iterable<string>, topics: Topics): MetadataHash {
  const existing = [...names].filter((name) => topics.topic(name) !== undefined);
  if (existing.length === 0) return NO_HASH;
  // By UTF-16 code units, as Java compares texts.
  existing.sort((one, other) => (one < other ? -1 : 1));
  const bytes = new HashInput();
  const allRacks = [...topics.brokers.values()].map(({ id, rack }) => `${id}:${rack}`).join();
  for (const name of existing) bytes.int64(topicHash(topics.topic(name)!, topics, allRacks));
  return BigInt.asIntN(64, xxh3(bytes.take()));
}

/** How the hash reads where it is kept as a number: equal numbers are equal hashes, but for one in 2^53. */
export function hashNumber(hash: MetadataHash): number {
  return Number(hash);
}

function topicHash(topic: TopicImage, topics: Topics, allRacks: string): bigint {
  const racksOf = (replicas: readonly number[]) =>
    replicas.flatMap((id) => topics.brokers.get(id)?.rack ?? []).sort();
  const known = hashes.get(topic);
  if (known !== undefined && known.racks === allRacks) return known.hash;
  const bytes = new HashInput();
  bytes.int8(MAGIC);
  bytes.uuid(topic.id);
  bytes.text(topic.name);
  bytes.int32(topic.partitions.length);
  for (const [index, { replicas }] of topic.partitions.entries()) {
    bytes.int32(index);
    for (const rack of racksOf(replicas)) {
      bytes.int32(rack.length);
      bytes.text(rack);
    }
  }
  const hash = xxh3(bytes.take());
  hashes.set(topic, { racks: allRacks, hash });
  return hash;
}

/** Bytes as hash4j feeds them to a hash. */
class HashInput {
  #bytes = new Uint8Array(256);
  #view = new DataView(this.#bytes.buffer);
  #length = 0;

  int8(value: number): void {
    this.#reserve(1);
    this.#bytes[this.#length++] = value;
  }

  int32(value: number): void {
    this.#reserve(4);
    this.#view.setInt32(this.#length, value, true);
    this.#length += 4;
  }

  int64(value: bigint): void {
    this.#reserve(8);
    this.#view.setBigUint64(this.#length, value, true);
    this.#length += 8;
  }

  /** Two big-endian integers, each fed as little endian. */
  uuid(id: Uuid): void {
    this.#reserve(UUID_BYTES);
    uuidToBytes(id, this.#bytes, this.#length);
    this.#bytes.subarray(this.#length, this.#length + UUID_HALF).reverse();
    this.#bytes.subarray(this.#length + UUID_HALF, this.#length + UUID_BYTES).reverse();
    this.#length += UUID_BYTES;
  }

  text(text: string): void {
    this.#reserve(2 * text.length);
    for (let at = 0; at < text.length; at++, this.#length += 2) {
      this.#view.setUint16(this.#length, text.charCodeAt(at), true);
    }
    this.int32(text.length);
  }

  take(): Uint8Array {
    return this.#bytes.subarray(0, this.#length);
  }

  #reserve(byteCount: number): void {
    if (this.#length + byteCount <= this.#bytes.length) return;
    const grown = new Uint8Array(Math.max(2 * this.#bytes.length, this.#length + byteCount));
    grown.set(this.#bytes);
    this.#bytes = grown;
    this.#view = new DataView(grown.buffer);
  }
}
