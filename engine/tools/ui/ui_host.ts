/** What every program that serves the web UI passes to its listener and to Page. */
import type { ProcessUse } from "./broker_usage.ts";

/** Request headers can be large when other programs on this machine have set cookies. */
export const UI_LIMITS = { connectionsMax: 64, headBytesMax: 32 * 1024, bodyBytesMax: 2 * 1024 * 1024 };

export function processUse(): ProcessUse {
  const { system, user } = process.cpuUsage();
  return { cpuMs: (system + user) / 1000, memoryBytes: process.memoryUsage.rss(), upMs: process.uptime() * 1000 };
}
