import { readdirSync, readlinkSync } from "node:fs";

/** What this process's descriptors refer to: paths, "socket:[123]" and so on. */
export function openDescriptors(): string[] {
  return readdirSync("/proc/self/fd").flatMap((fd) => {
    try {
      return [readlinkSync(`/proc/self/fd/${fd}`)];
    } catch {
      return []; // closed since the listing, like the listing's own descriptor
    }
  });
}
