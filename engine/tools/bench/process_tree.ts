/** The processes that a started program consists of. Only Linux tells. */
import { readFileSync, readdirSync } from "node:fs";

/** Empty if the process has ended, or the system does not tell. */
export function childrenOf(pid: number): number[] {
  try {
    // Each thread lists the children that it has started.
    const lists = readdirSync(`/proc/${pid}/task`).map((thread) => childrenOfThread(pid, thread));
    return (lists.join(" ").match(/\d+/g) ?? []).map(Number);
  } catch {
    return [];
  }
}

/** The process itself comes first. */
export function processTree(pid: number): number[] {
  return [pid, ...childrenOf(pid).flatMap(processTree)];
}

function childrenOfThread(pid: number, thread: string): string {
  try {
    return readFileSync(`/proc/${pid}/task/${thread}/children`, "latin1");
  } catch {
    return ""; // it has exited since the listing
  }
}
