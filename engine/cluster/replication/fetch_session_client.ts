import type { Uuid } from "../../core/base/uuid.ts";

/** What a fetch asks of one partition. */
export interface FetchPosition {
  /** Topic id and index in one. */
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
  /** All in a full request, else those that changed. */
  readonly asked: readonly FetchPosition[];
  readonly forgotten: readonly { readonly topicId: Uuid; readonly partition: number }[];
}

const FIRST_EPOCH = 0;
const EPOCH_MAX = 0x7fff_ffff;

/**
 * FetchSessionClient: the asking side of a fetch session (KIP-227): the leader remembers what was asked,
 * and only what has changed is named again.
 *
 * Owner: one connection, with one request at a time. A request that is not answered ends the session:
 * `reset`.
 */
export class FetchSessionClient {
  /** As the leader knows them. */
  readonly #told = new Map<string, FetchPosition>(); // by key
  #sessionId = 0;
  #epoch = FIRST_EPOCH;

  reset(): void {
    this.#told.clear();
    this.#sessionId = 0;
    this.#epoch = FIRST_EPOCH;
  }

  /**
   * Each partition once. One that has not moved since the last request comes as the same object, and costs no
   * more than a look: a broker may follow ten thousand of them.
   */
  next(wanted: readonly FetchPosition[]): SessionRequest {
    const asked: FetchPosition[] = [];
    for (const position of wanted) {
      if (this.#told.get(position.key) === position) continue;
      this.#told.set(position.key, position);
      asked.push(position);
    }
    const forgotten = this.#told.size > wanted.length ? this.#forgetAllBut(wanted) : [];
    return { sessionId: this.#sessionId, sessionEpoch: this.#epoch, asked, forgotten };
  }

  #forgetAllBut(wanted: readonly FetchPosition[]): FetchPosition[] {
    const kept = new Set(wanted);
    const forgotten = [...this.#told.values()].filter((position) => !kept.has(position));
    for (const { key } of forgotten) this.#told.delete(key);
    return forgotten;
  }

  /** The leader answered; `sessionId` 0: it keeps no session. */
  answered(sessionId: number): void {
    if (sessionId === 0) return this.reset();
    this.#sessionId = sessionId;
    this.#epoch = this.#epoch === EPOCH_MAX ? 1 : this.#epoch + 1;
  }
}
