/**
 * Uses the library of a release to create a database with key indexes and positions, and a directory with schemas.
 *
 *   bun test/system/promises/golden_embedded.ts RELEASE OUT      as for golden.ts
 */
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { extendDatabase, fillDatabase, readDatabase } from "./database_contents.ts";
import type { DatabaseInventory } from "./database_contents.ts";
import { pack } from "./golden.ts";
import { fillSchemas, readSchemas } from "./schema_contents.ts";
import type { SchemaInventory } from "./schema_contents.ts";

type Library = typeof import("../../../engine/embed/index.ts");

async function writeDatabase(library: Library, dir: string): Promise<DatabaseInventory> {
  for (const write of [fillDatabase, extendDatabase]) {
    await using database = await library.openDatabase(dir);
    await write(database);
  }
  // Reading the original could bring its key indexes up to date.
  cpSync(dir, `${dir}.copy`, { recursive: true });
  await using copy = await library.openDatabase(`${dir}.copy`);
  return await readDatabase(copy);
}

async function writeSchemas(library: Library, dir: string): Promise<SchemaInventory> {
  await using broker = await library.startBroker({ dir, port: 0, registryPort: 0 });
  await fillSchemas(broker.registryUrl!);
  return await readSchemas(broker.registryUrl!);
}

const [release, out] = process.argv.slice(2).map((path) => resolve(path));
if (release === undefined || out === undefined) throw new Error("give two folders: the release and the output");
const library = (await import(join(release, "engine/embed/index.ts"))) as Library;
const root = mkdtempSync(join(tmpdir(), "millrace-golden-"));
try {
  pack(out, "database", join(root, "database"), await writeDatabase(library, join(root, "database")));
  pack(out, "schemas", join(root, "schemas"), await writeSchemas(library, join(root, "schemas")));
} finally {
  rmSync(root, { recursive: true, force: true });
}
