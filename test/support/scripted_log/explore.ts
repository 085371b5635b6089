import { ScriptedLog } from "./scripted_log.ts";
import type { Setting, Step } from "./scripted_log.ts";

/** Brings a log to where its scripts begin. */
export type Prelude = (log: ScriptedLog) => Promise<void>;

async function warmUp(log: ScriptedLog): Promise<void> {
  // The second fsync is the first that a journal can take.
  for (let count = 0; count < 2; count++) {
    await log.run("append");
    await log.drain();
  }
}

export const PRELUDES: Record<string, Prelude> = {
  "without files": async () => {},
  idle: warmUp,
  /** One batch is being fsynced, one written and one staged, as far as the setting has those stages. */
  busy: async (log) => {
    await warmUp(log);
    for (const step of ["append", "end tick", "write", "append", "end tick", "append"] as const) await log.run(step);
  },
};

/** Runs every script of up to `depth` steps against the model, and tells `onEnd` of the state after each. */
export async function explore(
  setting: Setting,
  prelude: Prelude,
  depth: number,
  onEnd: (script: readonly Step[], state: string) => void,
): Promise<void> {
  const scripts: Step[][] = [[]];
  for (const script of scripts) {
    const log = new ScriptedLog(setting);
    try {
      await prelude(log);
      for (const step of script) await log.run(step);
      if (script.length < depth) scripts.push(...log.nextSteps.map((step) => [...script, step]));
      onEnd(script, log.state);
      await log.finish();
    } catch (error) {
      throw new Error(`after ${script.join(", ")}: ${(error as Error).message}`, { cause: error });
    }
  }
}
