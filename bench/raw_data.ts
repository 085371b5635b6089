import { writeFileSync } from "node:fs";

/** Names the file in which `release` expects the raw data of the suite that it has started. */
export const RAW_DATA_VARIABLE = "MILLRACE_BENCH_RAW_DATA";

/** A later call replaces the data. Data with a `table` (see table.ts) goes into the manual as that table. */
export function keepRawData(data: object): void {
  const path = process.env[RAW_DATA_VARIABLE];
  if (path !== undefined) writeFileSync(path, JSON.stringify(data));
}
