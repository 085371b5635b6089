/** Finds a stream's partition, and reads its state there. */
import type { KeyVersion } from "../../database/key_lookup.ts";
import { EXPIRY, RENEWAL, STATE, expiryOf, isCount, renewalMsOf } from "../../storage/erasure/companions.ts";
import type { Target } from "../database/backend.ts";
import { KeyStream, companionSearch } from "../database/streams/key_stream.ts";
import type { Companion } from "../database/streams/key_stream.ts";
import { holdersOf } from "../database/topic_partitions.ts";
import type { TopicPartitions } from "../database/topic_partitions.ts";
import { JSON_TYPE } from "./messages.ts";
import { HttpRefusal } from "./reply.ts";
import type { StreamName } from "./request_parts.ts";
import { StoredStream, TYPE_HEADER } from "./stored_stream.ts";

/** Any producer can write a stream's records, and a header's value must not break the response. */
const CONTENT_TYPE = /^[ -~]{1,256}$/;
const NO_WAIT = { aborted: true };

export async function loadStream(topic: TopicPartitions, name: StreamName): Promise<StoredStream> {
  topic.stored.refresh();
  const target = await homeOf(topic, name);
  // The end comes first, so that a follower who watches from there misses no change to what is read next.
  // The lookups of a key wait for its own writes, so an open transaction on other keys need not hold it up.
  const isWhole = name.key === null;
  const stop = !isWhole && topic.session.backend.isLocal ? NO_WAIT : undefined;
  const end = (await topic.stored.stableEnds([target], stop, isWhole))[0]!;
  const place = { topic, name, target, end };
  if (name.key === null) {
    const whole = { exists: true, contentType: JSON_TYPE, origin: 0, tail: end };
    const ends = { expiry: null, renewalOffset: null, expiresAtMs: Infinity };
    return new StoredStream({ ...place, ...whole, ...ends, companions: null, state: null });
  }
  const companions = new KeyStream(topic, name.key, target.index);
  // So does the state, so that the tail of a closed stream is final.
  const state = await companions.state();
  const [last, expiry] = await Promise.all([target.locate(companions.key, false), companions.companion(EXPIRY)]);
  const exists = state !== null || last?.isTombstone === false;
  const stored = state?.value["origin"];
  // A stream that is created now begins after every record of an earlier one.
  const origin = exists ? (isCount(stored) ? stored : 0) : target.stableOffset;
  const tail = Math.max(origin, (last?.offset ?? -1) + 1);
  const contentType = exists ? await contentTypeOf(companions, state) : JSON_TYPE;
  const renewal = expiry && (await target.locate(companionSearch(companions.key, RENEWAL), false));
  const ends = { expiry, renewalOffset: renewal?.offset ?? null, expiresAtMs: expiryTimeOf(expiry, last, renewal) };
  return new StoredStream({ ...place, ...ends, companions, state, exists, contentType, origin, tail });
}

/** A stream stays where it is when partitions are added, although its key is then routed elsewhere. */
async function homeOf(topic: TopicPartitions, { key, partition }: StreamName): Promise<Target> {
  if (key !== null && partition === undefined) {
    const routed = new KeyStream(topic, key);
    if (topic.all.length === 1) return routed.target;
    const holders = await Promise.all(
      [routed.key, companionSearch(routed.key, STATE)].map((each) => holdersOf(each, topic.stored)),
    );
    const homes = new Set(holders.flat().flatMap(({ location, target }) => (location.isTombstone ? [] : target)));
    if (homes.size <= 1) return [...homes][0] ?? routed.target;
    const indexes = [...homes].map(({ index }) => index).join(" and ");
    throw new HttpRefusal(409, `the key is in partitions ${indexes}, which have no common order: add ?partition=N`);
  }
  if (partition !== undefined && partition >= topic.all.length) await topic.withEnds(null, undefined);
  const { all } = topic;
  const target = partition === undefined ? all.length === 1 && all[0] : all[partition];
  if (target) return target;
  throw new HttpRefusal(partition === undefined ? 400 : 404, `give ?partition=N, from 0 to ${all.length - 1}`);
}

/** A Kafka producer writes no state, and retention removes it before the later records. */
async function contentTypeOf({ key, target }: KeyStream, state: Companion | null): Promise<string> {
  let type = state?.value["contentType"];
  if (type === undefined) {
    const header = (await target.latest(key, false))?.headers.find((each) => each.key === TYPE_HEADER);
    type = header?.value && Buffer.from(header.value).toString();
  }
  return typeof type === "string" && CONTENT_TYPE.test(type) ? type : JSON_TYPE;
}

function expiryTimeOf(companion: Companion | null, last: KeyVersion | null, renewal: KeyVersion | null): number {
  const expiry = companion && expiryOf(JSON.stringify(companion.value));
  if (expiry === null) return Infinity;
  const { after, at } = expiry;
  if (after === undefined) return at;
  const endAfter = (write: KeyVersion | null, ms: number): number =>
    write !== null && write.offset > companion!.offset ? write.timestamp + ms : at;
  return Math.max(at, endAfter(last, after), endAfter(renewal, renewalMsOf(after)));
}
