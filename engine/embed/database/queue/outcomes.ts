/**
 * Gives each record of the jobs topic at most one outcome: the handler's own writes, a retry or a dead job. Each is
 * written together with the record's key under OUTCOME, on the condition that this key has none yet. Until then, the
 * key counts how often a handler has started after the first delivery.
 *
 * The keys of finished records are deleted. A worker that was paused might write after that, so the deletion raises the
 * partition's FLOOR, up to which every record counts as settled. Every outcome depends on the floor that it has seen.
 *
 * A log that has lost records gives their offsets to new jobs, so keys and floors begin with the record's leader epoch.
 */
import { ConflictError } from "../../../database/conflict_error.ts";
import { utf8Of } from "../../../io/text_bytes.ts";
import type { RecordAddress } from "../api.ts";
import type { PlannedWrite } from "../backend.ts";
import type { Submit } from "./add_jobs.ts";
import { joined, writeOf } from "./queue_topics.ts";
import type { QueueTopics, StateEntry } from "./queue_topics.ts";
import { Prefix, padded } from "../../../server/coordinators/share/stored_job.ts";

const SETTLED = "settled";
const SWEEP_KEYS_MAX = 250_000;
const WRITE_KEYS_MAX = 2_000;

interface Seen {
  readonly offset: number | null;
  readonly text: string;
}

const ABSENT: Seen = { offset: null, text: "" };

function seen(entry: StateEntry | null): Seen {
  return entry === null ? ABSENT : { offset: entry.offset, text: Buffer.from(entry.value).toString() };
}

/** The outcomes of one partition. Their keys have the topic's ID, because a new topic starts at offset 0 again. */
export class Outcomes {
  readonly topics: QueueTopics;
  readonly prefix: string;
  readonly floorKey: string;
  /** Only a guess, which conditions verify. */
  floor = ABSENT;

  constructor(topics: QueueTopics, partition: number) {
    const place = `${topics.jobs.stored.id}/${partition}`;
    this.topics = topics;
    this.prefix = `${Prefix.OUTCOME}${place}/`;
    this.floorKey = Prefix.FLOOR + place;
  }

  /** Deletes the keys of the records below `startOffset`, all of which must be finished. Rejects with ConflictError. */
  async sweep(startOffset: number): Promise<void> {
    const { floorKey, prefix, topics } = this;
    const keys: string[] = [];
    for await (const key of topics.keys({ prefix, limit: SWEEP_KEYS_MAX })) {
      if (Number(key.slice(key.lastIndexOf("/") + 1)) >= startOffset) break;
      keys.push(key);
    }
    if (keys.length === 0) return;
    const floor = seen(await topics.get(floorKey));
    const last = keys.at(-1)!;
    // Only once, because every outcome that is under way has to be written again.
    if (last > floor.text) {
      await topics.session.writeInBackground(
        writeOf([topics.put(floorKey, utf8Of(last))], [topics.expect(floorKey, floor.offset)]),
      );
    }
    for (let at = 0; at < keys.length; at += WRITE_KEYS_MAX) {
      await topics.session.writeInBackground(
        writeOf(keys.slice(at, at + WRITE_KEYS_MAX).map((key) => topics.put(key, null))),
      );
    }
  }
}

/** Of one record, as one delivery sees it. */
export class Outcome {
  readonly #all: Outcomes;
  readonly #key: string;
  readonly #waitOut: (error: unknown) => Promise<void>;
  #own = ABSENT;

  /** `waitOut` gets the error of a write, and rejects unless the write is to be repeated. */
  constructor(all: Outcomes, leaderEpoch: number, offset: number, waitOut: (error: unknown) => Promise<void>) {
    this.#all = all;
    this.#waitOut = waitOut;
    this.#key = `${all.prefix}${padded(leaderEpoch)}/${padded(offset)}`;
  }

  get isSettled(): boolean {
    return this.#own.text === SETTLED || this.#key <= this.#all.floor.text;
  }

  /** How many handlers have started, and were never heard of again. The first delivery does not count. */
  get lostRuns(): number {
    return Number(this.#own.text);
  }

  /** Resolves to the offset of the floor. */
  async load(): Promise<number | null> {
    const all = this.#all;
    // In this order, a key that is deleted in between is below the floor.
    this.#own = seen(await all.topics.get(this.#key));
    all.floor = seen(await all.topics.get(all.floorKey));
    return all.floor.offset;
  }

  async countRun(change: 1 | -1): Promise<void> {
    await this.#store(() => String(Math.max(0, this.lostRuns + change)), writeOf([]));
  }

  /** Resolves to the addresses of the records of `write`, or to null if another outcome was first. */
  settle(write: PlannedWrite, submit?: Submit): Promise<RecordAddress[] | null> {
    return this.#store(() => SETTLED, write, submit);
  }

  async #store(textOf: () => string, write: PlannedWrite, submit?: Submit): Promise<RecordAddress[] | null> {
    const { floorKey, topics } = this.#all;
    while (!this.isSettled) {
      const text = textOf();
      const ownOffset = this.#own.offset;
      const floorOffset = this.#all.floor.offset;
      const conditions = [topics.expect(this.#key, ownOffset), topics.expect(floorKey, floorOffset)];
      try {
        const mark = writeOf([topics.put(this.#key, utf8Of(text))], conditions);
        const whole = joined(write, mark);
        const addresses = await (submit?.(whole) ?? topics.session.writeInBackground(whole));
        this.#own = { offset: addresses[write.records.length]!.offset, text };
        return addresses.slice(0, write.records.length);
      } catch (error) {
        if (!(error instanceof ConflictError)) await this.#waitOut(error);
        // Then it was a condition of the handler.
        else if ((await this.load()) === floorOffset && this.#own.offset === ownOffset) throw error;
      }
    }
    return null;
  }
}
