import type { Database, DatabaseOptions } from "./database/api.ts";
import type * as Databases from "./database/database.ts";
import { rethrowWithRemedy } from "./database/remedy.ts";

/**
 * Opens a data directory, and creates it if it does not exist. One process at a time can have it open. All opens in
 * that process share it, including `openLog` and `startBroker`.
 *
 * Rejects with DataDirectoryError (LOCKED if another process has the directory), UsageError or DiskFault.
 */
export function openDatabase(dir: string, options: DatabaseOptions = {}): Promise<Database> {
  // Programs that use only `openLog` or `startBroker` start without this code.
  return (require("./database/database.ts") as typeof Databases).open(dir, options).catch(rethrowWithRemedy);
}
