import { isCompacted } from "../../core/config/log_config.ts";
import type { Log, LogWatcher } from "../log/log.ts";

const UNSEEN = -1;

/**
 * The open logs of a data directory that each periodic pass has to visit. An idle log cannot change (L9 of Log), so
 * what it needs is decided once, when it becomes idle. Most need nothing, and are in no set.
 */
export class OpenLogs implements LogWatcher {
  /** With their change counts when `isUnchanged` last looked. */
  readonly #active = new Map<Log, number>();
  readonly #idleUntidy = new Set<Log>();
  readonly #idleCompacted = new Set<Log>();
  readonly #idleWithProducers = new Set<Log>();

  activated(log: Log): void {
    this.closed(log);
    this.#active.set(log, UNSEEN);
  }

  closed(log: Log): void {
    this.#active.delete(log);
    this.#idleUntidy.delete(log);
    this.#idleCompacted.delete(log);
    this.#idleWithProducers.delete(log);
  }

  /** Whether an active log is as the previous call found it. */
  isUnchanged(log: Log): boolean {
    const seen = this.#active.get(log);
    if (seen !== undefined) this.#active.set(log, log.upkeep.changes);
    return seen === log.upkeep.changes;
  }

  /** After `Log.becomeIdle`, or after a pass has changed what an idle log needs. */
  idled(log: Log): void {
    this.closed(log);
    if (!log.upkeep.isTidy) this.#idleUntidy.add(log);
    if (isCompacted(log.config) && log.isOnDisk) this.#idleCompacted.add(log);
    if (log.producers.size + log.producers.verificationCount > 0) this.#idleWithProducers.add(log);
  }

  needsNoCleaning(log: Log): void {
    this.#idleCompacted.delete(log);
  }

  active(): Log[] {
    return Array.from(this.#active.keys());
  }

  maybeUntidy(): Log[] {
    return this.active().concat(Array.from(this.#idleUntidy));
  }

  maybeCompacted(): Log[] {
    return this.active().concat(Array.from(this.#idleCompacted));
  }

  maybeWithProducers(): Log[] {
    return this.active().concat(Array.from(this.#idleWithProducers));
  }
}
