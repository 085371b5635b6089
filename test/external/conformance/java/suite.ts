import { KAFKA_VERSION, whyNoKafka } from "../../../support/kafka/kafka.ts";
import { runCases } from "../case_lines.ts";
import { CLUSTER_BROKERS } from "../cluster.ts";
import type { BrokerUnderTest, RunOptions, Suite } from "../suite.ts";
import { javaCommand, obtainJava } from "./obtain.ts";

const HEAP_MEGABYTES = 1_024;
const RUN_TIMEOUT_MS = 1_200_000;

/** The Java client with both group protocols, Admin method by method, Kafka's tools, Kafka Streams. */
export const java: Suite = {
  name: "java",
  title: "Java client, tools and Streams",
  version: KAFKA_VERSION,
  brokerProperties: {
    // Rebalances and timeouts that a test need not wait long for.
    "group.consumer.min.heartbeat.interval.ms": "500",
    "group.consumer.heartbeat.interval.ms": "500",
    "transaction.abort.timed.out.transaction.cleanup.interval.ms": "1000",
  },
  jobs: 4,
  obtain: obtainJava,
  run: (broker, options) => run(broker, options, 1),
};

/** The same cases on topics with three replicas. */
export const javaCluster: Suite = {
  ...java,
  name: "java_cluster",
  title: "Java client, tools and Streams, on a cluster",
  cluster: "mixed",
  listsOf: java.name,
  obtain: async (say) => whyNoKafka() ?? await obtainJava(say),
  run: (broker, options) => run(broker, options, CLUSTER_BROKERS),
};

function run(broker: BrokerUnderTest, options: RunOptions, brokers: number): Promise<void> {
  return runCases({
    command: javaCommand("Suite", HEAP_MEGABYTES),
    runArguments: [
      ...["--bootstrap", broker.address, "--brokers", String(brokers)],
      ...["--scratch", options.workDir, "--lanes", String(options.jobs)],
    ],
    logName: "java",
    timeoutMs: RUN_TIMEOUT_MS,
  }, options);
}
