import type { Clock } from "./clock.ts";
import type { Disk, PathFacts } from "./disk.ts";

/** Two changes within one tick of the file system's clock leave the same mtime. FAT's tick is the longest. */
const [TICK_MS, TICK_MS_COARSE] = [30, 2_100];
/** Bounds the effect of an mtime that says nothing, as with a file server whose clock is behind. */
const TRUST_MS = 1_000;

type Facts = readonly (PathFacts | null)[];

export interface FileMemoOptions<Value> {
  readonly disk: Disk;
  /** Null: every `get` loads. */
  readonly clock: Clock | null;
  /** The files and directories that `load` reads. They need not exist. */
  readonly paths: () => readonly string[];
  readonly load: () => Value;
}

/** A value that is derived from another process's files, and loaded again only if they may have changed. */
export class FileMemo<Value> {
  readonly #options: FileMemoOptions<Value>;
  #known: { readonly value: Value; readonly facts: Facts; readonly untilMs: number } | null = null;

  constructor(options: FileMemoOptions<Value>) {
    this.#options = options;
  }

  /** Whether `get` would return the known value. Throws DiskFault. */
  get isCurrent(): boolean {
    const known = this.#known;
    if (known === null || this.#options.clock!.monotonicMs() >= known.untilMs) return false;
    const isSame = (now: PathFacts | null, at: number): boolean =>
      now?.modifiedMs === known.facts[at]?.modifiedMs && now?.sizeBytes === known.facts[at]?.sizeBytes;
    const facts = this.#stat();
    return facts.length === known.facts.length && facts.every(isSame);
  }

  /** Throws DiskFault, and whatever `load` throws. */
  get(): Value {
    const { clock, load } = this.#options;
    if (clock === null) return load();
    if (this.isCurrent) return this.#known!.value;
    this.forget();
    const [wallMs, untilMs, facts] = [clock.wallMs(), clock.monotonicMs() + TRUST_MS, this.#stat()];
    const isSettled = (each: PathFacts | null): boolean =>
      each === null || wallMs - each.modifiedMs > (each.modifiedMs % 1_000 === 0 ? TICK_MS_COARSE : TICK_MS);
    const value = load();
    if (facts.every(isSettled)) this.#known = { value, facts, untilMs };
    return value;
  }

  forget(): void {
    this.#known = null;
  }

  #stat(): Facts {
    return this.#options.paths().map((path) => this.#options.disk.stat(path));
  }
}
