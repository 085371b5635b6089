import { expect, test } from "bun:test";
import { chooseTools, clientTools, figureIn, recordsIn } from "../../../../bench/clients/tools.ts";

/** The last lines of what each printed, Kafka 4.3.1 and librdkafka 2.0.2. */
const PRINTED: Readonly<Record<string, readonly [string, number]>> = {
  "kafka-producer-perf-test": [
    "5000 records sent, 1.0 records/sec (0.00 MB/sec)\n100000 records sent, 29455.081001 records/sec (28.76 MB/sec), " +
      "697.97 ms avg latency, 985.00 ms max latency, 737 ms 50th, 969 ms 95th, 979 ms 99th, 984 ms 99.9th.\n",
    29455.081001 * 0.001024,
  ],
  "kafka-consumer-perf-test": [
    "start.time, end.time, fetch.nMsg.sec\n2026-12-17 09:20:51:975, 97.6563, 22.5170, 100000, 128.8341, 131926.1214\n",
    131926.1214 * 0.001024,
  ],
  "kafka-e2e-latency, mean": ["0\t77.5\nAvg latency: 1.5657 ms\nPercentiles: 50th = 0, 99th = 9, 99.9th = 15\n", 1.5657],
  "rdkafka_performance -P": [
    "% 100000 messages produced (102400000 bytes), 100000 delivered (offset 0, 0 failed) in 311ms: " +
      "321234 msgs/s and 328.94 MB/s, 0 produce failures, 0 in queue, no compression\n",
    321234 * 0.001024,
  ],
};

test("results are found in what the clients' tools print", () => {
  const tools = clientTools({ jars: "*", rdkafka: "rdkafka_performance", payloads: "payloads" });
  for (const [title, [output, figure]] of Object.entries(PRINTED)) {
    expect(figureIn(output, tools.find((tool) => tool.title === title)!), title).toBe(figure);
  }
  expect(figureIn("nothing", tools[0]!)).toBeNaN();
});

const TOOLS = clientTools({ jars: "*", rdkafka: "rdkafka_performance", payloads: "payloads" });

test("a consumer brings its producer", () => {
  const chosen = (...names: string[]): string[] => chooseTools(TOOLS, names).map(({ name }) => name);
  expect(chosen("rdkafka-consumer")).toEqual(["rdkafka-producer", "rdkafka-consumer"]);
  expect(chosen("tls-consumer", "java-latency")).toEqual(["java-latency", "tls-producer", "tls-consumer"]);
  expect(chosen()).toHaveLength(TOOLS.length);
});

test("a tool that runs for a fixed time says how many records it read", () => {
  const [producer, consumer] = chooseTools(TOOLS, ["rdkafka-consumer"]);
  const job = { servers: "", topic: "", partitions: 1, records: 7, seconds: 5 };
  const output = "% 5 messages (5120 bytes) consumed in 1000ms\n% 30 messages (30720 bytes) consumed in 5001ms\n";
  expect([recordsIn(output, producer!, job), recordsIn(output, consumer!, job)]).toEqual([7, 30]);
});
