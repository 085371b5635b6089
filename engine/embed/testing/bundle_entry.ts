/** Both APIs in the one bundle for Node.js and Deno, so that they share an engine and its errors. */
import type * as TestBrokers from "./test_broker.ts";

export {
  AppendAborted,
  ConflictError,
  DataDirectoryError,
  DiskFault,
  EmbeddedLog,
  KafkaError,
  UsageError,
  openDatabase,
  openLog,
  startBroker,
} from "../entry.ts";

export const testBroker: typeof TestBrokers.testBroker = (options) =>
  (require("./test_broker.ts") as typeof TestBrokers).testBroker(options);
