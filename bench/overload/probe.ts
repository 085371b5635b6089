/** `probe.ts PORT TOPIC`: times Metadata and a light producer until its input ends, and prints `Probed`. */
import { produceRequest, produceResponse } from "../../engine/core/wire/api/00_produce.ts";
import { metadataRequest, metadataResponse } from "../../engine/core/wire/api/03_metadata.ts";
import { batchOf } from "../../test/support/broker/harness.ts";
import { connect } from "../load/many_partitions.ts";

export interface Probed {
  readonly metadataMs: number;
  readonly produceMs: number;
  /** Partitions that were seen with an incomplete ISR. */
  readonly shrunk: number;
  /** Partitions that were seen with another leader than their preferred one. */
  readonly moved: number;
  /** Requests of the light producer that got an error. */
  readonly refused: number;
}

const PAUSE_MS = 10;
const [port, name] = process.argv.slice(2) as [string, string];
const asker = await connect(Number(port));
const producer = await connect(Number(port));
const shrunk = new Set<string | null>();
const moved = new Set<string | null>();
let refused = 0;
const over = new AbortController();
void Bun.stdin.text().then(() => over.abort());

async function p99(request: () => Promise<void>): Promise<number> {
  const timesMs: number[] = [];
  while (!over.signal.aborted) {
    const beganMs = performance.now();
    await request();
    timesMs.push(performance.now() - beganMs);
    await Bun.sleep(PAUSE_MS);
  }
  return timesMs.sort((one, other) => one - other)[Math.floor(timesMs.length * 0.99)]!;
}

async function askMetadata(): Promise<void> {
  const { topics } = await asker.call({ request: metadataRequest, response: metadataResponse }, { topics: null });
  for (const topic of topics) {
    if (topic.partitions.some(({ isrNodes }) => isrNodes.length < 3)) shrunk.add(topic.name);
    if (topic.partitions.some(({ leaderId, replicaNodes }) => leaderId !== replicaNodes[0])) moved.add(topic.name);
  }
}

async function produceOne(): Promise<void> {
  const topicData = [{ name, partitionData: [{ index: 0, records: batchOf(["light"]) }] }];
  const request = { acks: -1, timeoutMs: 30_000, topicData };
  const { responses } = await producer.call({ request: produceRequest, response: produceResponse }, request, 9);
  if (responses[0]!.partitionResponses[0]!.errorCode !== 0) refused++;
}

await Promise.all([askMetadata(), produceOne()]);
process.send!("ready");
const [metadataMs, produceMs] = await Promise.all([p99(askMetadata), p99(produceOne)]);
console.log(
  JSON.stringify({ metadataMs, produceMs, shrunk: shrunk.size, moved: moved.size, refused } satisfies Probed),
);
process.exit(0);
