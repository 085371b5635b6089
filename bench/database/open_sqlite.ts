import type { DatabaseSync } from "node:sqlite";

/** bun:sqlite has the methods of node:sqlite that the benchmark calls. */
export async function openSqlite(dir: string): Promise<DatabaseSync> {
  const path = `${dir}/db.sqlite`;
  if (process.versions.bun === undefined) return new (await import("node:sqlite")).DatabaseSync(path);
  return new (await import("bun:sqlite")).Database(path) as unknown as DatabaseSync;
}
