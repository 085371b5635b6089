/** Both APIs in the one bundle for Node.js and Deno, so that they share an engine and its errors. */
import { acrossJestFiles } from "../jest_files.ts";
import type { TestBrokerOptions } from "./api.ts";
import type * as TestBrokers from "./test_broker.ts";

export {
  AppendAborted,
  ConflictError,
  DataDirectoryError,
  DiskFault,
  EmbeddedLog,
  KafkaError,
  UsageError,
  checkDatabase,
  openDatabase,
  openLog,
  recoverDatabase,
  restoreDatabase,
  startBroker,
} from "../entry.ts";

export const testBroker: typeof TestBrokers.testBroker = acrossJestFiles((options?: TestBrokerOptions) =>
  (require("./test_broker.ts") as typeof TestBrokers).testBroker(options),
);
