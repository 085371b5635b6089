import type { MetadataImage } from "../../cluster/metadata/image.ts";
import { isQuotaKey, quotaOfFrame } from "../../cluster/metadata/preserved.ts";
import type { SharedMap } from "../../cluster/metadata/shared_map.ts";

/** What a quota limits, by its name in the admin API. */
export type QuotaKind =
  | "producer_byte_rate"
  | "consumer_byte_rate"
  | "request_percentage"
  | "controller_mutation_rate"
  | "connection_creation_rate";

export interface QuotaLimit {
  /** All clients with this key share the limit. */
  readonly sharedBy: string;
  readonly limit: number;
}

/** An entity name. Null is the default entity; undefined means that the rule omits this entity type. */
type Side = string | null | undefined;

/**
 * Indexes the client quotas in the metadata and resolves which one applies to a client.
 *
 *   user + client id, user + any client id, user,                     the first match wins
 *   any user + client id, any user + any client id, any user,
 *   client id, any client id
 *
 * A rule with a user and a client id applies to each pair separately. A user rule is shared by all of that user's
 * clients, and a client id rule by all clients with that id.
 *
 * Invariants:
 *  Q1  it holds the quotas of the image that it was given last
 *
 * Owner: the broker's quotas. Concurrency: none. Errors: none.
 */
export class QuotaRules {
  readonly #limits = new Map<string, number>();
  readonly #counts = new Map<string, number>();
  #followed: SharedMap<Uint8Array> | null = null;

  /** Applies the changes since the last image. Returns whether any quota changed. */
  follow(image: MetadataImage): boolean {
    const { preserved } = image.parts;
    if (preserved === this.#followed) return false;
    let isChanged = false;
    for (const { before, key, now } of preserved.differencesFrom(this.#followed)) {
      if (!isQuotaKey(key)) continue;
      isChanged = true;
      if (before !== undefined) this.#set(before, null);
      if (now !== undefined) this.#set(now, quotaOfFrame(now).value);
    }
    this.#followed = preserved;
    return isChanged;
  }

  /** Whether anybody has a quota of the kind. */
  has(kind: QuotaKind): boolean {
    return (this.#counts.get(kind) ?? 0) > 0;
  }

  /** Returns the quota for this user and client id, or null. */
  ofClient(kind: QuotaKind, user: string, clientId: string): QuotaLimit | null {
    if (!this.has(kind)) return null;
    const both = JSON.stringify([user, clientId]);
    const ofUser = JSON.stringify([user]);
    const ofClient = JSON.stringify([null, clientId]);
    const candidates: readonly (readonly [user: Side, clientId: Side, sharedBy: string])[] = [
      [user, clientId, both],
      [user, null, both],
      [user, undefined, ofUser],
      [null, clientId, both],
      [null, null, both],
      [null, undefined, ofUser],
      [undefined, clientId, ofClient],
      [undefined, null, ofClient],
    ];
    for (const [userSide, clientSide, sharedBy] of candidates) {
      const limit = this.#limits.get(ruleKey(kind, userSide, clientSide, undefined));
      if (limit !== undefined) return { sharedBy, limit };
    }
    return null;
  }

  /** Returns the connection rate quota for an address, given all its spellings, or null. */
  ofAddress(forms: readonly string[]): number | null {
    const kind = "connection_creation_rate";
    if (!this.has(kind)) return null;
    for (const form of [...forms, null]) {
      const limit = this.#limits.get(ruleKey(kind, undefined, undefined, form));
      if (limit !== undefined) return limit;
    }
    return null;
  }

  #set(frame: Uint8Array, limit: number | null): void {
    const { entity, key: kind } = quotaOfFrame(frame);
    const side = (type: string): Side => entity.find(({ entityType }) => entityType === type)?.entityName;
    const key = ruleKey(kind, side("user"), side("client-id"), side("ip"));
    const count = this.#counts.get(kind) ?? 0;
    if (limit === null) {
      if (this.#limits.delete(key)) this.#counts.set(kind, count - 1);
      return;
    }
    if (!this.#limits.has(key)) this.#counts.set(kind, count + 1);
    this.#limits.set(key, limit);
  }
}

function ruleKey(kind: string, user: Side, clientId: Side, address: Side): string {
  // JSON has no undefined, so 0 distinguishes an omitted entity from the default one.
  return JSON.stringify([kind, ...[user, clientId, address].map((side) => (side === undefined ? 0 : side))]);
}
