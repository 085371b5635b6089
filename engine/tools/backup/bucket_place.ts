import { UsageError } from "../../core/model/errors.ts";
import { ignore } from "../../io/async/wait.ts";
import type { Clock } from "../../io/clock.ts";
import { ObjectStoreError, bytesSource } from "../../io/object_store.ts";
import type { ObjectStore } from "../../io/object_store.ts";
import type { Random } from "../../io/random.ts";
import type { BackupLock, BackupPlace } from "./backup_place.ts";

const CALLS_AT_ONCE = 4;
const RENEW_MS = 30_000;
/** A lock that has not been renewed for this long is assumed to belong to a killed backup. */
const LOCK_MS = 300_000;

/**
 * BucketPlace: backups below a prefix of an object store.
 *
 * A backup writes its entry in `locks/` before it lists the others, so of two concurrent backups at least one
 * sees the other. A backup fails if it cannot renew its lock within half of the lock's lifetime.
 *
 * Errors: ObjectStoreError.
 */
export class BucketPlace implements BackupPlace {
  readonly name: string;
  readonly #objects: ObjectStore;
  readonly #prefix: string;
  readonly #clock: Clock;
  readonly #lockKey: string;
  /** Chunk sizes, listed once while holding the lock. */
  readonly #sizes = new Map<string, number>();
  /** This run's uploads, which continue while the next chunks are read. */
  readonly #uploads = new Map<string, Promise<void>>();
  readonly #unawaited: Promise<void>[] = [];
  #renewedAtMs = -Infinity;

  constructor(objects: ObjectStore, prefix: string, clock: Clock, random: Random) {
    this.name = `${objects.name}/${prefix}`.slice(0, -1);
    this.#objects = objects;
    this.#prefix = prefix;
    this.#clock = clock;
    this.#lockKey = `locks/${random.uuid()}`;
  }

  async lock(): Promise<BackupLock> {
    await this.#renew();
    let renewing = Promise.resolve();
    const cancel = this.#clock.every(RENEW_MS, () => {
      renewing = renewing.then(() => (this.#requireLock(), this.#renew())).catch(ignore);
    });
    const release = async (): Promise<void> => {
      cancel();
      await Promise.allSettled([renewing, ...this.#unawaited]);
      await this.#objects.remove(this.#prefix + this.#lockKey).catch(ignore); // on failure, the lock expires
    };
    try {
      await this.#requireAlone();
      for (const [key, size] of await this.#sized("chunks")) this.#sizes.set(key, size);
      return { release };
    } catch (error) {
      await release();
      throw error;
    }
  }

  async #renew(): Promise<void> {
    const nowMs = this.#clock.wallMs();
    await this.#put(this.#lockKey, Buffer.from(String(nowMs)));
    this.#renewedAtMs = nowMs;
  }

  async #requireAlone(): Promise<void> {
    for (const key of (await this.#sized("locks")).keys()) {
      const bytes = key === this.#lockKey ? null : await this.read(key);
      const leftMs = Number(Buffer.from(bytes ?? []).toString()) + LOCK_MS - this.#clock.wallMs();
      if (leftMs > 0) {
        const advice = `wait until it has ended, or ${Math.ceil(leftMs / 1000)} s if it was killed`;
        throw new UsageError(`another backup writes to ${this.name}: ${advice}`);
      }
      if (bytes !== null) await this.#objects.remove(this.#prefix + key);
    }
  }

  #requireLock(): void {
    if (this.#clock.wallMs() - this.#renewedAtMs < LOCK_MS / 2) return;
    throw new ObjectStoreError(`the lock on ${this.name} could not be renewed: run the backup again`);
  }

  async list(folder: string): Promise<string[]> {
    return [...(await this.#sized(folder)).keys()];
  }

  async #sized(folder: string): Promise<Map<string, number>> {
    const sizes = new Map<string, number>();
    for await (const { key, sizeBytes } of this.#objects.list(`${this.#prefix}${folder}/`)) {
      sizes.set(key.slice(this.#prefix.length), sizeBytes);
    }
    return sizes;
  }

  sizeOf(key: string): Promise<number> {
    return Promise.resolve(this.#sizes.get(key) ?? -1);
  }

  async read(key: string): Promise<Uint8Array | null> {
    await this.#uploads.get(key);
    return this.#objects.get(this.#prefix + key).catch((error: unknown) => {
      if (error instanceof ObjectStoreError && error.isMissing) return null;
      throw error;
    });
  }

  async add(key: string, bytes: Uint8Array): Promise<boolean> {
    if (this.#uploads.has(key)) return false;
    const found = this.#sizes.get(key) === bytes.length ? await this.read(key) : null;
    if (found !== null && Buffer.compare(found, bytes) === 0) return false;
    if (this.#unawaited.length === CALLS_AT_ONCE) await this.#unawaited.shift();
    const upload = this.#put(key, bytes);
    upload.catch(ignore); // a later `add` or `commit` reports the error
    this.#uploads.set(key, upload);
    this.#unawaited.push(upload);
    return true;
  }

  async commit(key: string, bytes: Uint8Array): Promise<void> {
    await Promise.all(this.#uploads.values());
    this.#requireLock();
    await this.#put(key, bytes);
  }

  async remove(keys: readonly string[]): Promise<void> {
    for (let at = 0; at < keys.length; at += CALLS_AT_ONCE) {
      this.#requireLock();
      await Promise.all(keys.slice(at, at + CALLS_AT_ONCE).map((key) => this.#objects.remove(this.#prefix + key)));
    }
  }

  syncRemovals(): Promise<void> {
    return Promise.resolve();
  }

  close(): void {
    this.#objects.close();
  }

  #put(key: string, bytes: Uint8Array): Promise<void> {
    return this.#objects.put(this.#prefix + key, bytesSource(bytes));
  }
}
