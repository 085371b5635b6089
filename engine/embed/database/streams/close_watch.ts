import type { SearchKey } from "../../../database/keys/index_part.ts";
import type { Watch } from "../../../database/keys/pending_keys.ts";
import { untilAborted } from "../../../io/async/wait.ts";
import { STATE, objectOf } from "../../../storage/erasure/companions.ts";
import type { Range, Target } from "../backend.ts";
import { Unsupported } from "../remote/link.ts";
import { companionSearch } from "./key_stream.ts";

/** Tells the follower of a key when its stream is closed. It looks that up only after a record that may say so. */
export class CloseWatch {
  readonly #key: SearchKey;
  /** No record below these offsets has closed the stream. */
  readonly #openTo = new Map<Target, number>();
  #isServed = true;

  constructor(key: SearchKey) {
    this.#key = companionSearch(key, STATE);
  }

  async isClosed(ranges: readonly Range[], signal: AbortSignal | undefined): Promise<boolean> {
    const unknown = ranges.filter(({ target, to }) => to > (this.#openTo.get(target) ?? 0));
    if (unknown.length === 0 || !this.#isServed) return false;
    try {
      const looking = Promise.all(unknown.map(({ target }) => target.latest(this.#key, false)));
      const states = await untilAborted(looking, signal);
      for (const { target, to } of unknown) this.#openTo.set(target, to);
      return states.some((state) => state !== null && objectOf(state.value)["closed"] === true);
    } catch (error) {
      if (error instanceof Unsupported) this.#isServed = false;
      else if (signal?.aborted !== true) throw error;
      return false;
    }
  }

  /** The result's `cancel` notes how far the watch has seen. */
  watch(target: Target, wake: (failure?: unknown) => void): Pick<Watch, "cancel"> | null {
    if (!this.#isServed) return null;
    const from = this.#openTo.get(target) ?? 0;
    const watch = target.watch(this.#key, from, wake);
    return {
      cancel: () => {
        this.#openTo.set(target, Math.max(from, watch.quietTo));
        watch.cancel();
      },
    };
  }
}
