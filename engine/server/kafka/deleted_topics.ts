import type { Cancel, Clock } from "../../io/clock.ts";

/** Beyond this limit the oldest names are evicted, and a request auto-creates them without delay. */
export const DELETED_NAMES_MAX = 10_000;

/** Roughly Kafka's delay. Tools send several requests before they report a result. */
export const CREATED_AGAIN_MS = 500;

/**
 * Tracks topics whose deletion no client has seen yet. With auto-creation, checking that a topic is gone recreates it.
 * Like Kafka, the broker reports the topic as unknown and creates it shortly after the first request.
 *
 * Owner: the Broker, which calls `stop`.
 */
export class DeletedTopics<Requester = void> {
  readonly #clock: Clock;
  readonly #create: (name: string, requester: Requester) => void;
  /** Each name's creation timer, or null until a client requests the topic. */
  readonly #names = new Map<string, Cancel | null>();

  constructor(clock: Clock, create: (name: string, requester: Requester) => void) {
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

  /** Called before auto-creation. Returns true if creation is deferred and the topic must appear unknown. */
  hides(name: string, requester: Requester): boolean {
    const coming = this.#names.get(name);
    if (coming === undefined) return false;
    if (coming === null) {
      this.#names.set(
        name,
        this.#clock.after(CREATED_AGAIN_MS, () => {
          this.#names.delete(name);
          this.#create(name, requester);
        }),
      );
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
