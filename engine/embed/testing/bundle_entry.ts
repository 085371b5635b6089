/** Both APIs in one bundle, so that they share an engine and its errors. */
import { acrossJestFiles } from "../jest_files.ts";
import * as kit from "./entry.ts";

export {
  AppendAborted,
  ConflictError,
  DataDirectoryError,
  DiskFault,
  EmbeddedLog,
  KafkaError,
  UnknownOutcomeError,
  UsageError,
  checkDatabase,
  connect,
  openDatabase,
  openLog,
  recoverDatabase,
  restoreDatabase,
  startBroker,
  streamHandler,
} from "../entry.ts";

export const testBroker: typeof kit.testBroker = acrossJestFiles(kit.testBroker);
export const { testDatabase } = kit;
