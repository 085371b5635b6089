import { readFileSync, readdirSync } from "node:fs";

/** The ids of this process's threads that have this name. */
export function threadsNamed(name: string): string[] {
  return readdirSync("/proc/self/task").filter((id) => {
    try {
      return readFileSync(`/proc/self/task/${id}/comm`, "latin1") === `${name}\n`;
    } catch {
      return false; // it has just ended
    }
  });
}
