/** Clients of the library's `connect` that record what they do. */
import { KafkaError } from "../../../../engine/core/model/errors.ts";
import { UnknownOutcomeError } from "../../../../engine/core/model/unknown_outcome.ts";
import { ConflictError } from "../../../../engine/database/conflict_error.ts";
import type { ConnectionTopic } from "../../../../engine/embed/database/api.ts";
import type { Chance } from "../../../support/chance.ts";
import { NONE } from "./history.ts";
import type { Operation } from "./history.ts";

type Topic = ConnectionTopic<number>;

const PAUSE_MS_MAX = 40;

export class Recorder {
  readonly history: Operation[] = [];
  /** The keys in use. Porcupine's search grows quickly with the open operations of a key. */
  keys: readonly string[] = [];
  /** The first error that the API does not allow. */
  wrong: Error | null = null;
  readonly #running: Promise<void>[] = [];
  #isStopped = false;
  #moments = 0;
  #writes = 0;

  /** A client that never writes stays with a deposed leader until a lookup tells it otherwise. */
  start(topic: Topic, chance: Chance, writes: boolean): void {
    const run = async (): Promise<void> => {
      for (; !this.#isStopped; await Bun.sleep(chance.below(PAUSE_MS_MAX))) {
        const key = chance.one(this.keys);
        if (writes && chance.is(0.3)) {
          await this.#append(topic, key);
          continue;
        }
        const read = await this.get(topic, key);
        if (writes && read !== null && chance.is(0.7)) await this.#append(topic, key, read);
      }
    };
    this.#running.push(run().catch((error: Error) => void (this.wrong ??= error)));
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#running);
    if (this.wrong !== null) throw this.wrong;
  }

  /** Returns a test of whether each key has had `count` reads and acknowledged writes that began from now on. */
  progress(count: number): () => boolean {
    const from = this.history.length;
    const moment = this.#moments;
    return () => {
      const later = this.history.slice(from).filter(({ call }) => call > moment);
      const hasEnough = (key: string, outcome: Operation["outcome"]): boolean =>
        later.filter((each) => each.key === key && each.outcome === outcome).length >= count;
      return this.keys.every((key) => hasEnough(key, "read") && hasEnough(key, "written"));
    };
  }

  /** Resolves to null after a timeout. */
  async get(topic: Topic, key: string): Promise<Operation | null> {
    const call = ++this.#moments;
    try {
      const record = await topic.get(key);
      return this.#note({ key, outcome: "read", write: record?.value ?? NONE, offset: record?.offset ?? NONE, call });
    } catch (error) {
      requireTimeout(error);
      return null;
    }
  }

  async #append(topic: Topic, key: string, read?: Operation): Promise<void> {
    const begun = { key, write: this.#writes++, expected: read?.write, call: ++this.#moments };
    const options = read === undefined ? {} : { ifLastOffset: read.offset === NONE ? null : read.offset };
    try {
      const { offset } = await topic.append({ key, value: begun.write }, options);
      this.#note({ ...begun, outcome: "written", offset });
    } catch (error) {
      if (error instanceof ConflictError) this.#note({ ...begun, outcome: "conflict", offset: error.actual ?? NONE });
      else if (error instanceof UnknownOutcomeError) this.#note({ ...begun, outcome: "unknown", offset: NONE });
      else requireTimeout(error);
    }
  }

  #note(operation: Omit<Operation, "return">): Operation {
    this.history.push({ ...operation, return: ++this.#moments });
    return this.history.at(-1)!;
  }
}

export function requireTimeout(error: unknown): void {
  if (!(error instanceof KafkaError && error.code === "REQUEST_TIMED_OUT")) throw error;
}
