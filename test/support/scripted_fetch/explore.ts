import { ScriptedFetch } from "./scripted_fetch.ts";
import type { Step } from "./scripted_fetch.ts";
import type { Setting } from "./setting.ts";
import type { Transitions } from "./transitions.ts";

/** The first fetch opens the session, if there is one, so that the next is incremental. */
const CAUGHT_UP: readonly Step[] = ["append", "commit", "fetch", "timeout"];

/** Where scripts begin. A step that cannot happen in a setting is left out. */
export const PRELUDES: Record<string, readonly Step[]> = {
  "yet to come": ["append", "commit"],
  "at the end of the log": [...CAUGHT_UP, "fetch"],
  "behind a batch that is not committed": [...CAUGHT_UP, "fetch", "append"],
  "sent for one batch": [...CAUGHT_UP, "append", "commit", "fetch"],
  "sent for evicted batches": [...CAUGHT_UP, "append", "append", "commit", "evict", "fetch"],
  "overtaken by a write": [...CAUGHT_UP, "append", "commit", "evict", "fetch", "append", "commit"],
};

/** Runs every script of `depth` steps after the prelude, and those that end sooner. Returns how many there are. */
export function explore(setting: Setting, prelude: readonly Step[], depth: number, transitions: Transitions): number {
  const beginnings: Step[][] = [[]];
  for (const beginning of beginnings) {
    const fetch = new ScriptedFetch(setting, transitions);
    const done: Step[] = [];
    const run = (step: Step): void => {
      done.push(step);
      fetch.run(step);
    };
    try {
      for (const step of prelude) if (fetch.nextSteps.includes(step)) run(step);
      beginning.forEach(run);
      // This run goes on with the first possible step, and leaves the others to later runs.
      for (const script = [...beginning]; script.length < depth;) {
        const [first, ...others] = fetch.nextSteps;
        if (first === undefined) break;
        beginnings.push(...others.map((step) => [...script, step]));
        script.push(first);
        run(first);
      }
      fetch.finish();
    } catch (error) {
      throw new Error(`after ${done.join(", ")}: ${(error as Error).message}`, { cause: error });
    }
  }
  return beginnings.length;
}
