/** The entry point of `import "millrace/testing"`. */
export type {
  ErrorName,
  FaultOptions,
  LostAnswerOptions,
  ReadRecord,
  RecordsOptions,
  TestBroker,
  TestBrokerOptions,
  TestClock,
  TestRecord,
  TestTopic,
  TestTopics,
} from "./api.ts";
export { testBroker } from "./test_broker.ts";
