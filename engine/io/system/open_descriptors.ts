import { readdirSync, statSync } from "node:fs";

const DESCRIPTORS = "/proc/self/fd";

/** How many this process has open. */
export function openDescriptors(): number {
  try {
    // From Linux 6.2 on the size is their number, and thousands need not be listed.
    return statSync(DESCRIPTORS).size || readdirSync(DESCRIPTORS).length;
  } catch {
    return NaN; // not Linux, or none is left to look with
  }
}
