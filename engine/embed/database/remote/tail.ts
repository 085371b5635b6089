import type { SearchKey } from "../../../database/keys/index_part.ts";
import { PendingKeys } from "../../../database/keys/pending_keys.ts";
import type { Watch } from "../../../database/keys/pending_keys.ts";
import type { Machine } from "../../../database/machine.ts";
import { ignore } from "../../../io/async/wait.ts";
import type { FetchedRun } from "../../../tools/client/fetch_partitions.ts";
import type { PartitionRoute } from "../../../tools/client/routes.ts";

/** A follower that is further behind fetches by itself. */
const KEPT_BYTES = 512 << 10;
const KEPT_MS = 1_000;

/** What a tail needs of its partition. */
export interface TailedPartition {
  readonly route: PartitionRoute;
  readonly startOffset: number;
  readonly stableOffset: number;
  noteRun(run: FetchedRun): void;
  /** Brings the offsets up to date. */
  bounds(): Promise<unknown>;
}

/** The end of one partition, which a connection's followers share. A new batch wakes only those of its keys. */
export class Tail {
  readonly route: PartitionRoute;
  /** It has seen all batches below this offset, since it began. */
  next: number;
  /** Since the last response. */
  trouble: { readonly error: Error; readonly sinceMs: number } | null = null;
  #isEnded = false;
  readonly #partition: TailedPartition;
  readonly #machine: Machine;
  readonly #keys: PendingKeys;
  /** The followers of all records. */
  readonly #waiting = new Set<() => void>();
  /** Consecutive, oldest first. */
  readonly #runs: { readonly run: FetchedRun; readonly atMs: number }[] = [];
  #keptBytes = 0;
  #failure: unknown = undefined;
  #usesKeys = false;
  #hasWoken = false;
  /** Since a follower last began to wait. */
  #unwatched: { bytes: number; sinceMs: number | null } = { bytes: 0, sinceMs: null };

  constructor(partition: TailedPartition, machine: Machine, from: number) {
    this.route = partition.route;
    this.next = from;
    this.#partition = partition;
    this.#machine = machine;
    this.#keys = new PendingKeys(machine.codecs, from);
  }

  get isEnded(): boolean {
    return this.#isEnded;
  }

  /** The last response has reached the end of the partition, and had nothing for a waiting follower. */
  get isQuiet(): boolean {
    return !this.#hasWoken && this.next >= this.#partition.stableOffset;
  }

  /** It goes on for a while without a waiter, because a follower that it has woken soon waits again. */
  isWanted(): boolean {
    if (this.route.topic.deletion !== null) this.end(this.route.topic.deletion);
    if (this.#waiting.size > 0 || this.#keys.isWatched) return !this.#isEnded;
    const nowMs = this.#machine.clock.monotonicMs();
    const idleMs = nowMs - (this.#unwatched.sinceMs ??= nowMs);
    if (idleMs > KEPT_MS || this.#unwatched.bytes > KEPT_BYTES) this.end(undefined);
    return !this.#isEnded;
  }

  watch(key: SearchKey | null, offset: number, wake: (failure?: unknown) => void): Watch {
    this.#unwatched = { bytes: 0, sinceMs: null };
    this.#usesKeys ||= key !== null;
    const notify = (): void => {
      this.#hasWoken = true;
      wake(this.#failure);
    };
    const ofKey = key && this.#keys.watch(key, offset, notify, () => this.next);
    if (ofKey) return ofKey;
    const onRun = (): void => void ((this.#isEnded || this.#partition.stableOffset > offset) && notify());
    this.#waiting.add(onRun);
    onRun();
    return { quietTo: 0, cancel: () => void this.#waiting.delete(onRun) };
  }

  /** Whether the key has no record in [from, to). */
  lacks(key: SearchKey, from: number, to: number): boolean {
    return to <= this.next && this.#keys.endOf(key) <= from;
  }

  runAt(offset: number): FetchedRun | undefined {
    return this.#runs.findLast(({ run }) => run.from <= offset && offset < run.next)?.run;
  }

  take(run: FetchedRun): void {
    const { bytes, next, spans } = run;
    const atMs = this.#machine.clock.monotonicMs();
    this.trouble = null;
    this.#hasWoken = false;
    this.#partition.noteRun(run);
    while (this.#keptBytes > KEPT_BYTES || atMs - (this.#runs[0]?.atMs ?? atMs) > KEPT_MS) {
      this.#keptBytes -= this.#runs.shift()!.run.bytes.length;
    }
    if (next === this.next) return;
    this.#runs.push({ run, atMs });
    this.#keptBytes += bytes.length;
    this.#unwatched.bytes += bytes.length;
    if (this.#usesKeys) for (const { end, start } of spans) this.#keys.add([bytes.subarray(start, end)]);
    else this.#keys.forgetBelow(next);
    this.next = next;
    for (const onRun of this.#waiting) onRun();
  }

  /** If the records were deleted, each follower decides what that means for it. */
  endOutOfRange(error: Error): void {
    this.#isEnded = true;
    const wake = (): void => this.end(this.next < this.#partition.startOffset ? undefined : error);
    this.#partition.bounds().catch(ignore).then(wake, wake);
  }

  end(failure: unknown): void {
    this.#isEnded = true;
    this.#failure = failure;
    this.#runs.length = this.#keptBytes = 0;
    this.#keys.wakeAll(this.next);
    for (const onRun of this.#waiting) onRun();
  }
}
