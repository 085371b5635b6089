import type { Connection, Database } from "./database/api.ts";
import type { StreamHandler, StreamHandlerOptions } from "./http/api.ts";
import type * as Handlers from "./http/program_handler.ts";

/**
 * Serves the keys of a database's topics as streams over HTTP, in the Durable Streams protocol. Pass its `fetch` to
 * `Bun.serve`, `Deno.serve` or a framework. Throws UsageError.
 */
export function streamHandler(database: Database | Connection, options: StreamHandlerOptions): StreamHandler {
  // Programs that do not use it start without this code.
  return (require("./http/program_handler.ts") as typeof Handlers).programHandler(database, options);
}
