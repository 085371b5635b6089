import type { MonotonicMs } from "../../core/model/offsets.ts";

/** What a connection may buffer without a grant. Heartbeats, Metadata and most fetches fit the minimum. */
const WINDOW_BYTES_MIN = 2 * 1024;
const WINDOW_BYTES_MAX = 32 * 1024;
/** About the fixed receive buffer of Apache Kafka. */
const SOCKET_BYTES_MIN = 128 * 1024;
/** A request that holds its grant for longer has a slow sender, or is parked. */
const GRANT_MS_MAX = 1_000;
/** How long a request may block others when there is no memory to let its grant lapse. */
const OBSTRUCTION_MS_MAX = 5_000;
/** What a slow sender may have queued in the kernel while waiting. A grant that buffers no more can always lapse. */
const SLOW_START_BYTES_MAX = 2 * SOCKET_BYTES_MIN;

/** The data directory that a request writes to; null for all other requests. */
export type PoolKey = object | null;

/** A connection that receives a request larger than its window. */
export interface Applicant {
  /** Bytes of its requests that are in memory and in no log. */
  readonly bufferedBytes: number;
  /** Its request is complete, and waits only for the disk. */
  readonly hasQueuedWrite: boolean;
  /** Its client is silent in the middle of a request, or its request has been parked for long. */
  isStuck(nowMs: MonotonicMs): boolean;
  /** The state of its grant has changed. */
  onGrantChanged(): void;
}

/** Permission to read the rest of one request. A lapsed grant has lost it, but still holds memory. */
export interface Grant {
  readonly pool: Pool;
  state: "waiting" | "held" | "lapsed";
  readonly bytes: number;
  /** When a sweep first saw it held. */
  heldAtMs: number | null;
}

interface Pool {
  grantedBytes: number;
  /** In the order of arrival. */
  readonly waiting: Set<Applicant>;
}

/**
 * RequestMemory: decides which connections of a server may read. See docs/internals/broker.md, Flow control.
 *
 * Invariants:
 *  M1  a connection can always receive a request that fits its window, whatever others hold
 *  M2  a pool grants in the order of arrival, and an empty pool grants any size
 *  M3  no pool waits for another
 *
 * Owner: one Server. Errors: none.
 */
export class RequestMemory {
  /** Connections are metered. Otherwise they read freely, and none has a grant. */
  isPressed = false;
  /** Received and not yet answered, in memory or not. */
  pendingRequestBytes = 0;
  connectionCount = 0;
  /** Windows, grants, slow senders and unwritten records each get a quarter of the limit. */
  readonly #quarterBytes: number;
  readonly #onPressureChanged: () => void;
  readonly #pools = new Map<PoolKey, Pool>();
  /** Requests whose first grant has lapsed are completed here, where they hold up no fast sender. */
  readonly #slowPool: Pool = { grantedBytes: 0, waiting: new Set() };
  readonly #grants = new Map<Applicant, Grant>();

  constructor(limitBytes: number, onPressureChanged: () => void) {
    this.#quarterBytes = limitBytes / 4;
    this.#onPressureChanged = onPressureChanged;
  }

  get windowBytes(): number {
    return Math.min(this.#shareBytes, WINDOW_BYTES_MAX);
  }

  /** What the kernel may buffer for a connection that is held back. A power of two, so it seldom changes. */
  get socketBytes(): number {
    return Math.max(SOCKET_BYTES_MIN, 2 ** Math.floor(Math.log2(this.#shareBytes)));
  }

  /** Connections that wait for a grant. */
  get waitingCount(): number {
    let count = this.#slowPool.waiting.size;
    for (const { waiting } of this.#pools.values()) count += waiting.size;
    return count;
  }

  /** Whether a connection with so many unanswered bytes has to wait for a response before it sends more. */
  isOverShare(bytes: number): boolean {
    return bytes >= this.#shareBytes && this.pendingRequestBytes > this.#quarterBytes;
  }

  add(bytes: number): void {
    this.pendingRequestBytes += bytes;
    if (this.isPressed || this.pendingRequestBytes <= this.#quarterBytes) return;
    this.isPressed = true;
    this.#onPressureChanged();
  }

  /** For an applicant without a grant, or with a lapsed one. The grant may be held at once. */
  apply(applicant: Applicant, key: PoolKey, bytes: number): Grant {
    if (!this.#pools.has(key)) this.#pools.set(key, { grantedBytes: 0, waiting: new Set() });
    const pool = this.#grants.has(applicant) ? this.#slowPool : this.#pools.get(key)!;
    const grant: Grant = { pool, state: "waiting", bytes, heldAtMs: null };
    this.#grants.set(applicant, grant);
    if (pool.waiting.size > 0 || !this.#tryToGrant(grant)) pool.waiting.add(applicant);
    return grant;
  }

  release(applicant: Applicant): void {
    const { bytes, pool, state } = this.#grants.get(applicant)!;
    this.#grants.delete(applicant);
    pool.waiting.delete(applicant);
    if (state === "held") pool.grantedBytes -= bytes;
    this.#serve(pool);
  }

  /** Returns the applicants that the server has to disconnect, because others cannot go on otherwise. */
  sweep(nowMs: MonotonicMs): Applicant[] {
    if (this.waitingCount > 0) return this.#makeWay(nowMs);
    if (this.isPressed && this.pendingRequestBytes < this.#quarterBytes / 2) {
      this.isPressed = false;
      this.#onPressureChanged();
    }
    return [];
  }

  get #shareBytes(): number {
    return Math.max(WINDOW_BYTES_MIN, Math.floor(this.#quarterBytes / this.connectionCount));
  }

  #tryToGrant(grant: Grant): boolean {
    const { bytes, pool } = grant;
    const limitBytes = this.#quarterBytes / (pool === this.#slowPool ? 1 : this.#pools.size);
    if (pool.grantedBytes > 0 && pool.grantedBytes + bytes > limitBytes) return false;
    pool.grantedBytes += bytes;
    grant.state = "held";
    return true;
  }

  #serve(pool: Pool): void {
    for (const applicant of pool.waiting) {
      if (!this.#tryToGrant(this.#grants.get(applicant)!)) return;
      pool.waiting.delete(applicant);
      applicant.onGrantChanged();
    }
  }

  /** Lapses slow senders' grants in favor of waiting connections, while there is memory for their partial requests. */
  #makeWay(nowMs: MonotonicMs): Applicant[] {
    const grants = [...this.#grants];
    const lapsed = grants.filter(([, { pool, state }]) => state === "lapsed" || pool === this.#slowPool);
    let lapsedBytes = lapsed.reduce((sum, [{ bufferedBytes }]) => sum + bufferedBytes, 0);
    const obstacles = new Set<Applicant>();
    let isFull = false;
    for (const [applicant, grant] of grants) {
      if (grant.state !== "held" || grant.pool.waiting.size === 0 || applicant.hasQueuedWrite) continue;
      const heldMs = nowMs - (grant.heldAtMs ??= nowMs);
      if (heldMs < GRANT_MS_MAX) continue;
      const { bufferedBytes } = applicant;
      if (grant.pool === this.#slowPool) {
        if (applicant.isStuck(nowMs)) obstacles.add(applicant);
      } else if (lapsedBytes < this.#quarterBytes || bufferedBytes <= SLOW_START_BYTES_MAX) {
        lapsedBytes += bufferedBytes;
        this.#lapse(applicant, grant);
      } else {
        isFull = true;
        if (heldMs > OBSTRUCTION_MS_MAX) obstacles.add(applicant);
      }
    }
    if (isFull) for (const [applicant] of lapsed) if (applicant.isStuck(nowMs)) obstacles.add(applicant);
    return [...obstacles];
  }

  #lapse(applicant: Applicant, grant: Grant): void {
    grant.state = "lapsed";
    grant.pool.grantedBytes -= grant.bytes;
    applicant.onGrantChanged();
    this.#serve(grant.pool);
  }
}
