import { readdirSync, statSync } from "node:fs";

const DESCRIPTORS = "/proc/self/fd";

/** The number of descriptors that this process has open. */
export function openDescriptors(): number {
  try {
    // Since Linux 6.2 the directory's size is the count, which avoids listing thousands of entries.
    return statSync(DESCRIPTORS).size || readdirSync(DESCRIPTORS).length;
  } catch {
    return NaN; // not Linux, or out of descriptors
  }
}
