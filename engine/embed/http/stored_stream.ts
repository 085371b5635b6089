import { FixedHeaders } from "../../core/model/records.ts";
import type { RecordHeader } from "../../core/model/records.ts";
import type { SearchKey } from "../../database/keys/index_part.ts";
import type { Watch } from "../../database/keys/pending_keys.ts";
import type { RecordAddress } from "../../database/records.ts";
import { utf8Of } from "../../io/text_bytes.ts";
import { EXPIRY, RENEWAL, STATE } from "../../storage/erasure/companions.ts";
import type { Condition, PlacedRecord, StreamChange, Target } from "../database/backend.ts";
import { companionSearch } from "../database/streams/key_stream.ts";
import type { Companion, KeyStream } from "../database/streams/key_stream.ts";
import { planErase, planExpire } from "../database/streams/stream_changes.ts";
import type { TopicPartitions } from "../database/topic_partitions.ts";
import type { AppendGroups } from "./append_groups.ts";
import type { Deadline } from "./deadline.ts";
import { JSON_TYPE, mediaTypeOf } from "./messages.ts";
import type { Expiry, StreamName } from "./request_parts.ts";

/** What a load has found. */
export interface Found {
  readonly topic: TopicPartitions;
  readonly name: StreamName;
  readonly target: Target;
  /** The load has seen all records below this offset. */
  readonly end: number;
  /** Null for a whole partition. */
  readonly companions: KeyStream | null;
  readonly state: Companion | null;
  readonly exists: boolean;
  readonly contentType: string;
  /** Lower offsets are those of an earlier stream with this key. */
  readonly origin: number;
  /** The offset after its last message. */
  readonly tail: number;
  readonly expiry: Companion | null;
  readonly renewalOffset: number | null;
  readonly expiresAtMs: number;
}

export interface NewStream {
  readonly contentType: string;
  readonly expiry: Expiry | null;
  readonly closes: boolean;
  readonly values: readonly Uint8Array[];
}

/** On each record that is not JSON. */
export const TYPE_HEADER = "stream-content-type";
const MARKS_MAX = 8;
const NONE: readonly never[] = [];

export function pathOf({ key, partition, topic }: StreamName): string {
  return `${topic}/${partition ?? ""}/${key ?? ""}`;
}

/**
 * StoredStream: a stream as it was at one moment, and the writes that build on that.
 *
 * Invariant: each write has the condition that the companions on which it was decided are still the latest. So it
 * rejects with ConflictError, and writes nothing, if anybody has closed, deleted or recreated the stream since.
 */
export class StoredStream {
  readonly topic: TopicPartitions;
  readonly name: StreamName;
  readonly path: string;
  readonly target: Target;
  readonly key: SearchKey | null;
  readonly exists: boolean;
  readonly contentType: string;
  readonly mediaType: string;
  readonly isClosed: boolean;
  readonly origin: number;
  readonly tail: number;
  readonly end: number;
  readonly expiry: Expiry | null;
  /** See offsets.ts. */
  readonly offsetPrefix: string;
  /** Its own appends move it. */
  expiresAtMs: number;
  readonly #found: Found;
  #version: number | null;
  /** The same for all plain appends. */
  #shared: { readonly conditions: Condition[]; readonly headers: readonly RecordHeader[] } | null = null;
  #marks: Map<string, Companion | null> | null = null;

  constructor(found: Found) {
    const { companions, expiresAtMs, expiry, state, target, topic } = (this.#found = found);
    ({ contentType: this.contentType, end: this.end, exists: this.exists, name: this.name } = found);
    ({ origin: this.origin, tail: this.tail } = found);
    this.topic = topic;
    this.target = target;
    this.path = pathOf(found.name);
    this.key = companions?.key ?? null;
    this.mediaType = mediaTypeOf(found.contentType);
    this.isClosed = state?.value["closed"] === true;
    this.offsetPrefix = `${Buffer.from(topic.stored.id, "base64url").toString("hex", 0, 4)}_${target.index}_`;
    this.expiresAtMs = expiresAtMs;
    const afterMs = expiry?.value["after"] as number | undefined;
    this.expiry = expiresAtMs === Infinity ? null : afterMs === undefined ? { atMs: expiresAtMs } : { afterMs };
    this.#version = state?.offset ?? null;
  }

  /** The leader erases it within seconds, and until then it only looks gone. */
  get isExpired(): boolean {
    return this.expiry !== null && this.#nowMs >= this.expiresAtMs;
  }

  /** Resolves to the tail. */
  async create({ closes, contentType, expiry, values }: NewStream, deadline: Deadline): Promise<number> {
    const { topic } = this;
    const key = this.key!;
    const unpinned = this.name.partition === undefined ? topic.stored : null;
    const conditions = [
      { ...this.#companions.condition(STATE, null), topic: unpinned },
      { topic: null, target: this.target, key, expected: null },
    ];
    const records = [this.#stateRecord(contentType, closes), ...this.#messages(values, headersOf(contentType))];
    const when = expiry && ("atMs" in expiry ? { at: expiry.atMs } : { after: expiry.afterMs });
    const change = when && planExpire(topic, this.name.key!, { ...when, partition: this.target.index });
    const addresses = await this.#write(records, conditions, change, deadline);
    return values.length === 0 ? this.origin : addresses.at(-1)!.offset + 1;
  }

  /** `marks` are new values of those that `mark` has read. Resolves to the tail, or to null without values. */
  async append(
    values: readonly Uint8Array[],
    closes: boolean,
    marks: ReadonlyMap<string, object> | null,
    groups: AppendGroups,
    deadline: Deadline,
  ): Promise<number | null> {
    const companions = this.#companions;
    this.#shared ??= { conditions: [companions.condition(STATE, this.#version)], headers: headersOf(this.contentType) };
    let { conditions } = this.#shared;
    const records = this.#messages(values, this.#shared.headers);
    // A stream that a Kafka producer began gets a state, without which no condition would notice its deletion.
    const writesState = closes || this.#version === null;
    if (writesState) records.push(this.#stateRecord(this.contentType, closes));
    for (const [name, value] of marks ?? NONE) {
      records.push(companions.planCompanion(name, value));
      conditions = [...conditions, companions.condition(name, this.#marks!.get(name)?.offset ?? null)];
    }
    const afterMs = this.expiry !== null && "afterMs" in this.expiry ? this.expiry.afterMs : null;
    const renewedMs = afterMs === null ? this.expiresAtMs : this.#nowMs + afterMs;
    if (afterMs !== null && values.length === 0) records.push(companions.planCompanion(RENEWAL, {}));
    const isPlain = records.length === values.length;
    const addresses = await (isPlain
      ? groups.write(this.target, records, conditions, deadline)
      : this.#write(records, conditions, null, deadline));
    this.expiresAtMs = renewedMs;
    let at = values.length;
    if (writesState) [this.#version, this.#shared] = [addresses[at++]!.offset, null];
    for (const [name, value] of marks ?? NONE)
      this.#marks!.set(name, { offset: addresses[at++]!.offset, value: { ...value } });
    if (marks !== null && this.#marks!.size > MARKS_MAX) this.#marks = null;
    return values.length === 0 ? null : addresses[values.length - 1]!.offset + 1;
  }

  /** What the stream stores of its writers. Calls that lead to an append must take turns. */
  async mark<Value>(name: string): Promise<Value | null> {
    const marks = (this.#marks ??= new Map<string, Companion | null>());
    if (!marks.has(name)) marks.set(name, await this.#companions.companion(name));
    return (marks.get(name)?.value ?? null) as Value | null;
  }

  /** Starts the TTL again. The condition keeps the key from coming back after an erasure. */
  async renew(): Promise<void> {
    await this.#write([this.#companions.planCompanion(RENEWAL, {})], [this.#expiryCondition], null);
  }

  /** An expired stream is erased only if nothing has renewed it. */
  async erase(deadline?: Deadline): Promise<void> {
    const conditions: Condition[] = [this.#companions.condition(STATE, this.#version)];
    if (this.isExpired) {
      const last = await this.target.locate(this.key!, false);
      if ((last?.offset ?? -1) >= this.tail) return;
      const isIdle = { topic: null, target: this.target, key: this.key!, expected: last?.offset ?? null };
      conditions.push(isIdle, this.#expiryCondition, this.#companions.condition(RENEWAL, this.#found.renewalOffset));
    }
    await this.#write(
      NONE,
      conditions,
      planErase(this.topic, this.name.key!, { partition: this.target.index }),
      deadline,
    );
  }

  /** Whether it is still the stream that was loaded. */
  async isUnchanged(): Promise<boolean> {
    if (this.#version === null) return true;
    const state = await this.#companions.state();
    return state !== null && (state.value["origin"] ?? 0) === this.origin;
  }

  /** Calls `wake` when anything may have changed since the load. The first watch is that of the messages. */
  watch(wake: (failure?: unknown) => void): Watch[] {
    const { end, key, target } = this;
    const keys = key === null ? [null] : [key, companionSearch(key, STATE), companionSearch(key, EXPIRY)];
    return keys.map((each) => target.watch(each, end, wake));
  }

  get #companions(): KeyStream {
    return this.#found.companions!;
  }

  get #nowMs(): number {
    return this.topic.session.backend.machine.clock.wallMs();
  }

  get #expiryCondition(): Condition {
    return this.#companions.condition(EXPIRY, this.#found.expiry!.offset);
  }

  /** It is complete, because retention or compaction may remove the earlier one. */
  #stateRecord(contentType: string, closes: boolean): PlacedRecord {
    return this.#companions.planCompanion(STATE, { contentType, origin: this.origin, ...(closes && { closed: true }) });
  }

  #messages(values: readonly Uint8Array[], headers: readonly RecordHeader[]): PlacedRecord[] {
    const { target } = this;
    const key = this.key!.bytes;
    return values.map((value) => ({ target, input: headers.length === 0 ? { key, value } : { key, value, headers } }));
  }

  #write(
    records: readonly PlacedRecord[],
    conditions: readonly Condition[],
    change: StreamChange | null,
    deadline?: Deadline,
  ): Promise<RecordAddress[]> {
    const write = {
      records,
      conditions,
      deletions: NONE,
      saves: NONE,
      changes: change === null ? undefined : [change],
    };
    return deadline?.write(this.topic.session, write) ?? this.topic.session.write(() => write, undefined);
  }
}

function headersOf(contentType: string): readonly RecordHeader[] {
  if (mediaTypeOf(contentType) === JSON_TYPE) return NONE;
  return new FixedHeaders([{ key: TYPE_HEADER, value: utf8Of(contentType) }]);
}
