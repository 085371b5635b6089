import type { Offset } from "../../../core/model/offsets.ts";
import type { DiskFile } from "../../../io/disk.ts";
import type { AppendedBytes, HeldSegment, Reached, SyncJob, SyncRoute, SyncWaiter } from "../../segment/syncer.ts";

export type GrowingTail = { -readonly [Key in keyof AppendedBytes]: AppendedBytes[Key] };

export interface SyncOwner {
  extend(sync: LogSync): void;
  advance(): void;
  lose(sync: LogSync, error: Error): void;
}

/** One sync of a log, from its submission until it has taken effect. */
export class LogSync implements SyncJob, SyncWaiter {
  readonly files: Set<DiskFile>;
  readonly directories: readonly string[];
  readonly segment: HeldSegment | null;
  tail: GrowingTail | null = null;
  endOffset: Offset;
  /** More than appended bytes was new, so that no journal could do. */
  reachesFiles = false;
  /** Null unless a `flush` waits for it. */
  flushed: PromiseWithResolvers<void> | null = null;
  /** Null until the syncer has chosen, and where it has no choice. */
  route: SyncRoute | null = null;
  /** Null until it has succeeded. */
  reached: "journal" | "files" | null = null;
  readonly #owner: SyncOwner;
  #ended: PromiseWithResolvers<void> | null = null;
  #hasEnded = false;

  constructor(
    owner: SyncOwner,
    files: Set<DiskFile>,
    directories: readonly string[],
    segment: HeldSegment | null,
    endOffset: Offset,
  ) {
    this.#owner = owner;
    this.files = files;
    this.directories = directories;
    this.segment = segment;
    this.endOffset = endOffset;
  }

  /** Resolves when the syncer is done with it, whatever the outcome. Null if it is. */
  get ended(): Promise<void> | null {
    return this.#hasEnded ? null : (this.#ended ??= Promise.withResolvers()).promise;
  }

  extend(): void {
    this.#owner.extend(this);
  }

  begins(route: SyncRoute): void {
    this.route = route;
  }

  synced(reached: Reached): void {
    this.reached = reached ?? "files";
    this.#end();
    this.#owner.advance();
  }

  syncFailed(error: Error): void {
    this.#end();
    this.#owner.lose(this, error);
  }

  #end(): void {
    this.#hasEnded = true;
    this.#ended?.resolve();
  }
}
