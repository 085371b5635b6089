import { assert } from "../../../core/base/assert.ts";
import { ignore } from "../../../io/async/wait.ts";
import type { JointEntry, JointSyncer } from "../../segment/syncer.ts";

/** A log that stages its appends for a joint commit. */
export interface JointMember {
  /** Queues them as one write, which calls `arrive` when its turn comes. */
  sealed(joint: JointCommit): void;
}

/** What a log's journal entry takes in addition to its batches, at most. */
export const MEMBER_BYTES = 512;

/**
 * Makes the appends of several logs durable with one fsync, all of them or none. They stay in memory until one journal
 * block has them all, so a crash leaves either nothing or a block that the replay completes. It is a barrier in each
 * member's queue: the member's write stays in the stage "writing" until all have arrived and the block is durable.
 *
 *   open -- seal --> sealed -- every member has arrived --> submitted: block, fsync, segment writes --> done
 *     `----------------`-- abort: every member undoes its part, and whatever it has appended since
 *
 * Invariants:
 *  J1  no byte of it reaches a segment before the block is durable
 *  J2  a member arrives only when all before its part is durable, and its segment has room for the part
 *  J3  it is never sealed in the middle of an `append`
 *  J4  no other code runs between the moments at which its parts become readable
 */
export class JointCommit {
  readonly #syncer: JointSyncer;
  readonly #members: JointMember[] = [];
  readonly #entries: JointEntry[] = [];
  /** The members' reactions are queued before those of `#done` (J4). */
  readonly #stored = Promise.withResolvers<void>();
  readonly #done = Promise.withResolvers<void>();
  #state: "open" | "appending" | "sealed" | "submitted" | "aborted" = "open";
  #bytes = 0;

  constructor(syncer: JointSyncer) {
    this.#syncer = syncer;
  }

  /** Resolves when every part is durable and readable. */
  get done(): Promise<void> {
    return this.#done.promise;
  }

  get isAppending(): boolean {
    return this.#state === "appending";
  }

  accepts(bytes: number): boolean {
    return this.#state === "open" && this.#bytes + bytes <= this.#syncer.jointBytesMax;
  }

  /** Runs the joins and appends of one atomic write. If `work` throws, the whole commit fails. */
  append(work: () => void): void {
    assert(this.#state === "open", "an append to a joint commit that is not open", this.#state);
    this.#state = "appending";
    try {
      work();
      this.#state = "open";
    } catch (error) {
      this.#state = "open";
      this.abort(error);
    }
  }

  add(member: JointMember): void {
    assert(this.isAppending, "a log joins outside an atomic write");
    this.#members.push(member);
    this.#bytes += MEMBER_BYTES;
  }

  /** A member is about to stage a batch. One that belongs to no atomic write and does not fit seals the commit. */
  admit(bytes: number): void {
    if (this.isAppending || this.accepts(bytes)) this.#bytes += bytes;
    else this.seal();
  }

  seal(): void {
    if (this.#state === "open" || this.isAppending) this.#close("sealed");
  }

  /** Resolves when the entry is durable and in its segment. */
  arrive(entry: JointEntry): Promise<void> {
    if (this.#state === "sealed" && this.#entries.push(entry) === this.#members.length) {
      this.#state = "submitted";
      this.#syncer.commitJointly(this.#entries).then(
        () => {
          this.#stored.resolve();
          this.#done.resolve();
        },
        (error: unknown) => this.#fail(error),
      );
    }
    return this.#stored.promise;
  }

  /** Has no effect once the journal has taken over. */
  abort(error: unknown): void {
    if (this.#state === "submitted" || this.#state === "aborted") return;
    this.#close("aborted");
    this.#fail(error);
  }

  #close(state: "sealed" | "aborted"): void {
    assert(!this.isAppending, "a joint commit is sealed in the middle of an atomic write"); // J3
    const wasOpen = this.#state === "open";
    this.#state = state;
    if (wasOpen) for (const member of this.#members) member.sealed(this);
  }

  #fail(error: unknown): void {
    this.#stored.promise.catch(ignore);
    this.#stored.reject(error);
    this.#done.reject(error);
  }
}
