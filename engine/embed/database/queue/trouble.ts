import { warnProgram } from "../../warnings.ts";
import type { QueueTopics } from "./queue_topics.ts";

/** A failover is over sooner. */
const QUIET_MS = 10_000;

/** Tells the program, once, of background work that keeps failing. */
export class Trouble {
  readonly #topics: QueueTopics;
  readonly #who: string;
  #sinceMs: number | null = null;

  constructor(topics: QueueTopics, who: string) {
    this.#topics = topics;
    this.#who = `${who} of queue ${topics.name}`;
  }

  note({ message }: Error): void {
    const { clock, logger } = this.#topics.session.backend.machine;
    const nowMs = clock.monotonicMs();
    if (this.#sinceMs === null) logger.info(`${this.#who} tries again`, { reason: message });
    if (nowMs - (this.#sinceMs ??= nowMs) < QUIET_MS) return;
    this.#sinceMs = Infinity;
    warnProgram(logger, `${this.#who} keeps failing, and tries again: ${message}`);
  }

  end(): void {
    this.#sinceMs = null;
  }
}
