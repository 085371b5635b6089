import { KafkaError, describeError } from "../core/model/errors.ts";
import { SCHEMAS_TOPIC } from "../core/model/topic_name.ts";
import type { Lifetime } from "../io/async/lifetime.ts";
import type { Logger } from "../io/logger.ts";
import type { RegistryShard } from "./registry_shard.ts";

/**
 * Warnings: scans the leader's state in the background, one scan at a time, and logs each finding once.
 *
 * Owner: the Registry. Errors: none.
 */
export class Warnings {
  readonly #lifetime: Lifetime;
  readonly #logger: Logger;
  #logged: readonly string[] = [];
  #scanned: RegistryShard | null = null;
  #due: RegistryShard | null = null;
  #lastScan: Promise<void> = Promise.resolve();

  constructor(lifetime: Lifetime, logger: Logger) {
    this.#lifetime = lifetime;
    this.#logger = logger;
  }

  /** A former leader has none, because it would not hear of their remedy. */
  get current(): readonly string[] {
    if (this.#scanned?.isUnloaded === true) this.#scanned = null;
    return this.#scanned === null ? [] : this.#logged;
  }

  refresh(shard: RegistryShard): void {
    if (this.#due === shard) return;
    this.#due = shard;
    this.#scan(async () => {
      this.#due = null;
      const found = await shard.warnings();
      this.#log(found.filter((text) => !this.#logged.includes(text)));
      [this.#logged, this.#scanned] = [found, found.length === 0 ? null : shard];
    });
  }

  reportTakeover(shard: RegistryShard): void {
    this.refresh(shard);
    this.#scan(async () => this.#log(await shard.takeoverWarnings()));
  }

  #log(lines: readonly string[]): void {
    for (const text of lines) this.#logger.warn(`${SCHEMAS_TOPIC}: ${text}`);
  }

  #scan(work: () => Promise<void>): void {
    this.#lifetime.after(0, () => {
      this.#lastScan = this.#lastScan.then(work).catch((error: unknown) => {
        if (!(error instanceof KafkaError))
          this.#logger.error(`${SCHEMAS_TOPIC} cannot be checked: ${describeError(error)}`);
      });
    });
  }
}
