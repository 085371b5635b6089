import { readdirSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { buildProgram } from "./native_build.ts";

/** Drops from the page cache the segments of a partition, such as `orders-0`, that lies anywhere below `dir`. */
export function evictPartition(dir: string, partition: string): void {
  const files = readdirSync(dir, { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".log") && basename(dirname(name)) === partition)
    .map((name) => join(dir, name));
  if (files.length === 0) throw new Error(`evicting: ${dir} has no segment of ${partition}`);
  const result = Bun.spawnSync([buildProgram("evict"), ...files]);
  if (!result.success) throw new Error(`evicting: ${result.stderr.toString()}`);
}
