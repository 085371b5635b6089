import type { Client } from "../../cluster/client/client.ts";
import type { StoredRecord } from "../../core/model/records.ts";
import type { Clock } from "../../io/clock.ts";
import type { Erasures } from "../../storage/erasure/erasures.ts";
import { isShown, pendingErasures } from "./pending_erasures.ts";
import type { ErasureQuery } from "./pending_erasures.ts";

/** A read that is under way learns of an erasure within this time. */
const AGE_MS_MAX = 1_000;

/** The pending erasures of one topic, for a reader that fetches again and again. */
export class RecentErasures {
  readonly #clock: Clock;
  readonly #known = new Map<number, { leader: Client; atMs: number; erasures: Erasures | null }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** For each query, whether a record is to be shown. */
  readonly filters = async (leader: Client, queries: readonly ErasureQuery[]) =>
    (await this.#of(leader, queries)).map((erasures) => (record: StoredRecord) => isShown(record, erasures));

  /** Each replica purges by itself, so a new leader is asked at once. */
  #of(leader: Client, queries: readonly ErasureQuery[]): Promise<(Erasures | null)[]> {
    const atMs = this.#clock.monotonicMs();
    let hasNone = false;
    return Array.fromAsync(queries, async (query) => {
      const known = this.#known.get(query.partition);
      if (known?.leader === leader && atMs - known.atMs < AGE_MS_MAX) return known.erasures;
      const erasures = hasNone ? null : await pendingErasures(leader, query);
      hasNone = erasures === null;
      this.#known.set(query.partition, { leader, atMs, erasures });
      return erasures;
    });
  }
}
