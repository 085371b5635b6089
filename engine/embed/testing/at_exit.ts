import type { Cancel } from "../../io/clock.ts";
import { HOST_GLOBAL } from "../host_global.ts";

const actions = new Set<() => void>();

/** Runs `action` if the process exits first. One listener serves all, because Node.js warns about more than ten. */
export function atExit(action: () => void): Cancel {
  if (actions.size === 0) HOST_GLOBAL.process.on("exit", runAll);
  actions.add(action);
  return () => {
    actions.delete(action);
    if (actions.size === 0) HOST_GLOBAL.process.off("exit", runAll);
  };
}

function runAll(): void {
  for (const action of actions) {
    try {
      action();
    } catch {
      // A failed cleanup must not change the exit code of the tests.
    }
  }
}
