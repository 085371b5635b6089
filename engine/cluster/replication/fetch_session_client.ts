import type { Uuid } from "../../core/base/uuid.ts";

/** One partition's entry in a fetch request. */
export interface FetchPosition {
  /** Combines the topic id and the partition index. */
  readonly key: string;
  readonly topicId: Uuid;
  readonly partition: number;
  readonly currentLeaderEpoch: number;
  readonly fetchOffset: number;
  readonly lastFetchedEpoch: number;
  readonly logStartOffset: number;
  readonly partitionMaxBytes: number;
}

/** The session's part of a request. */
export interface SessionRequest {
  readonly sessionId: number;
  readonly sessionEpoch: number;
  /** All partitions in a full request, otherwise the changed ones. */
  readonly asked: readonly FetchPosition[];
  readonly forgotten: readonly { readonly topicId: Uuid; readonly partition: number }[];
}

const FIRST_EPOCH = 0;
const EPOCH_MAX = 0x7fff_ffff;

/**
 * FetchSessionClient: the client side of a fetch session (KIP-227): the leader remembers the positions, so a request
 * lists only the changes.
 *
 * Owner: one connection, with one request at a time. After a request without a response it must call `reset`.
 */
export class FetchSessionClient {
  /** The positions that the leader has cached. */
  readonly #sent = new Map<string, FetchPosition>(); // by key
  readonly #wanted = new Map<string, FetchPosition>();
  /** The keys at which `#sent` and `#wanted` may differ. */
  readonly #changed = new Set<string>();
  #sessionId = 0;
  #epoch = FIRST_EPOCH;

  reset(): void {
    this.#sent.clear();
    this.#wanted.clear();
    this.#changed.clear();
    this.#sessionId = 0;
    this.#epoch = FIRST_EPOCH;
  }

  /** The next request is a full one, so the caller has to `put` every partition. */
  get isNew(): boolean {
    return this.#sessionId === 0;
  }

  get isEmpty(): boolean {
    return this.#wanted.size === 0;
  }

  /** The caller must pass the same object for an unchanged position. */
  put(position: FetchPosition): void {
    if (this.#wanted.get(position.key) === position) return;
    this.#wanted.set(position.key, position);
    this.#changed.add(position.key);
  }

  remove(key: string): void {
    if (this.#wanted.delete(key)) this.#changed.add(key);
  }

  next(): SessionRequest {
    const asked: FetchPosition[] = [];
    const forgotten: FetchPosition[] = [];
    for (const key of this.#changed) {
      const wanted = this.#wanted.get(key);
      const sent = this.#sent.get(key);
      if (wanted === sent) continue;
      if (wanted === undefined) {
        this.#sent.delete(key);
        forgotten.push(sent!);
      } else {
        this.#sent.set(key, wanted);
        asked.push(wanted);
      }
    }
    this.#changed.clear();
    return { sessionId: this.#sessionId, sessionEpoch: this.#epoch, asked, forgotten };
  }

  /** Advances the session after a response. `sessionId` is 0 if the leader keeps no session. */
  responded(sessionId: number): void {
    if (sessionId === 0) return this.reset();
    this.#sessionId = sessionId;
    this.#epoch = this.#epoch === EPOCH_MAX ? 1 : this.#epoch + 1;
  }
}
