import type { Clock } from "./clock.ts";
import type { Disk, PathFacts } from "./disk.ts";

/** Two changes within one tick of the file system's clock leave the same mtime. FAT's tick is the longest. */
const TICK_MS = 30;
const TICK_MS_COARSE = 2_100;
/** Bounds the effect of an mtime that says nothing, as when the file system's clock is set back. */
const TRUST_MS = 1_000;

type Facts = readonly (PathFacts | null)[];

export interface FileMemoOptions<Value> {
  readonly disk: Disk;
  /** Null: every `get` loads. */
  readonly clock: Clock | null;
  /** The files and directories that `load` reads. They need not exist. */
  readonly paths: () => readonly string[];
  readonly load: () => Value;
  /** How long unchanged mtimes are believed. */
  readonly trustMs?: number;
}

/** A value that is derived from another process's files, and loaded again only if they may have changed. */
export class FileMemo<Value> {
  readonly #options: FileMemoOptions<Value>;
  #known: { readonly value: Value; readonly facts: Facts; readonly untilMs: number } | null = null;
  /** The last facts, and when the tick of their mtimes is over. A file server's clock need not agree with ours. */
  #seen: { readonly facts: Facts; readonly stableAtMs: number } | null = null;

  constructor(options: FileMemoOptions<Value>) {
    this.#options = options;
  }

  /** Whether `get` would return the known value. Throws DiskFault. */
  get isCurrent(): boolean {
    const known = this.#known;
    if (known === null || this.#options.clock!.monotonicMs() >= known.untilMs) return false;
    return areSame(this.#stat(), known.facts);
  }

  /** Throws DiskFault, and whatever `load` throws. */
  get(): Value {
    const { clock, load, trustMs = TRUST_MS } = this.#options;
    if (clock === null) return load();
    if (this.isCurrent) return this.#known!.value;
    this.forget();
    const facts = this.#stat();
    if (this.#seen === null || !areSame(facts, this.#seen.facts)) {
      this.#seen = { facts, stableAtMs: clock.monotonicMs() + tickMsOf(facts) };
    }
    const isStable = clock.monotonicMs() >= this.#seen.stableAtMs;
    const value = load();
    if (isStable) this.#known = { value, facts, untilMs: clock.monotonicMs() + trustMs };
    return value;
  }

  forget(): void {
    this.#known = null;
  }

  #stat(): Facts {
    return this.#options.paths().map((path) => this.#options.disk.stat(path));
  }
}

function areSame(one: Facts, other: Facts): boolean {
  const isSame = (each: PathFacts | null, at: number): boolean =>
    each?.modifiedMs === other[at]?.modifiedMs && each?.sizeBytes === other[at]?.sizeBytes;
  return one.length === other.length && one.every(isSame);
}

function tickMsOf(facts: Facts): number {
  const existing = facts.filter((each) => each !== null);
  if (existing.length === 0) return 0;
  return existing.some(({ modifiedMs }) => modifiedMs % 1_000 === 0) ? TICK_MS_COARSE : TICK_MS;
}
