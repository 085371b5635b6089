import type { Cancel, Clock } from "../../io/clock.ts";

/** Names remembered at most; of those before, a client that asks is given a new topic at once. */
export const DELETED_NAMES_MAX = 10_000;

/** As long as Kafka takes, about: tools ask several times before they tell what they saw. */
export const CREATED_AGAIN_MS = 500;

/**
 * DeletedTopics: names whose deletion no client has seen yet. With automatic creation the question whether a
 * topic is gone brings it back. Whoever asks after a deletion is told that the topic is unknown, as by Kafka,
 * and it is created a moment after the first question.
 *
 * Owner: the Broker, which calls `stop`.
 */
export class DeletedTopics<Asker = void> {
  readonly #clock: Clock;
  readonly #create: (name: string, asker: Asker) => void;
  /** Null: nobody has asked so far. */
  readonly #names = new Map<string, Cancel | null>();

  constructor(clock: Clock, create: (name: string, asker: Asker) => void) {
    this.#clock = clock;
    this.#create = create;
  }

  add(name: string): void {
    this.#forget(name);
    this.#names.set(name, null);
    if (this.#names.size <= DELETED_NAMES_MAX) return;
    const [oldest] = this.#names.keys();
    this.#forget(oldest!);
  }

  /** For a client that would have the topic created: true when it is unknown for now, and will come. */
  hides(name: string, asker: Asker): boolean {
    const coming = this.#names.get(name);
    if (coming === undefined) return false;
    if (coming === null) {
      this.#names.set(name, this.#clock.after(CREATED_AGAIN_MS, () => {
        this.#names.delete(name);
        this.#create(name, asker);
      }));
    }
    return true;
  }

  stop(): void {
    for (const name of [...this.#names.keys()]) this.#forget(name);
  }

  #forget(name: string): void {
    this.#names.get(name)?.();
    this.#names.delete(name);
  }
}
