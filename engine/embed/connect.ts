import type { ConnectOptions, Connection } from "./database/api.ts";
import { rethrowWithRemedy } from "./database/remedy.ts";
import type * as Connections from "./database/remote/connection.ts";

/**
 * Opens a database that other processes can use at the same time. `target` is the path of a data directory, which is
 * created if it does not exist, or a URL: `kafka://HOST:PORT,...` or `kafka+tls://USER:PASSWORD@HOST:PORT`.
 *
 * Rejects with UsageError, DataDirectoryError, or KafkaError if no broker responds or the login fails.
 */
export function connect(target: string, options: ConnectOptions = {}): Promise<Connection> {
  // Programs that do not use it start without this code.
  const { open } = require("./database/remote/connection.ts") as typeof Connections;
  return open(target, options).catch(rethrowWithRemedy);
}
