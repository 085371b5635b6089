import { NEXT_STAGES } from "../../../engine/server/kafka/fetch/stage.ts";
import type { FetchStage } from "../../../engine/server/kafka/fetch/stage.ts";

/** Notes the transitions of all fetches until it is disposed. A fetch looks each one up in NEXT_STAGES. */
export class Transitions implements Disposable {
  readonly seen = new Set<string>();
  /** Of the fetch that has moved last. */
  stage: FetchStage | null = null;

  constructor() {
    for (const [from, next] of Object.entries(NEXT_STAGES)) {
      const includes = (to: FetchStage): boolean => {
        if (!Array.prototype.includes.call(next, to)) return false;
        this.seen.add(`${from} > ${to}`);
        this.stage = to;
        return true;
      };
      Object.defineProperty(next, "includes", { value: includes, configurable: true });
    }
  }

  [Symbol.dispose](): void {
    for (const next of Object.values(NEXT_STAGES)) Reflect.deleteProperty(next, "includes");
  }
}
