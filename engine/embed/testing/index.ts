/** The public API of `import "millrace/testing"`. */
export type {
  ErrorName,
  FaultOptions,
  LostAnswerOptions,
  ReadRecord,
  RecordsOptions,
  TestBroker,
  TestBrokerOptions,
  TestClock,
  TestDatabase,
  TestDatabaseOptions,
  TestRecord,
  TestTopic,
  TestTopics,
  WaitForCommitOptions,
  WaitForRecordsOptions,
  WaitOptions,
} from "./api.ts";
export { testBroker } from "./test_broker.ts";
export { testDatabase } from "./test_database.ts";
