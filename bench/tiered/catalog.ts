/** Measures the startup cost of many remote segments. Their objects are never read, so they are not created. */
import { readFileSync } from "node:fs";
import { encodeEvent, metadataPartitionOf } from "../../engine/cluster/tier/catalog/metadata_records.ts";
import type { SegmentEvent } from "../../engine/cluster/tier/catalog/metadata_records.ts";
import { SegmentState } from "../../engine/cluster/tier/catalog/remote_segment.ts";
import type { RemoteSegment } from "../../engine/cluster/tier/catalog/remote_segment.ts";
import { plainBatch } from "../../engine/core/model/records.ts";
import { REMOTE_METADATA_TOPIC } from "../../engine/core/model/topic_name.ts";
import { produceRequest, produceResponse } from "../../engine/core/wire/api/00_produce.ts";
import { metadataRequest, metadataResponse } from "../../engine/core/wire/api/03_metadata.ts";
import { SystemRandom } from "../../engine/io/random.ts";
import { scans } from "../../engine/io/scans.ts";
import { ask } from "../../test/support/node/nodes.ts";
import type { Seaweed } from "../../test/support/objects/seaweed.ts";
import { createTopic } from "../load/admin.ts";
import { connect } from "../load/many_partitions.ts";
import { MIB, SPECIAL, configure, medianOf, offsetOf, secondsOf, startTiered, tell, until } from "./tools.ts";
import type { Figures } from "./tools.ts";

const SEGMENTS = 100_000;
const AT_ONCE = 500;
const IDLE_WAIT_MS = 8_000;
const TOPIC = "long";

/** Registers one segment per record. Each event gets its own batch, as when a broker writes it. */
async function prepare(s3: Seaweed, dir: string, count: number): Promise<void> {
  const broker = await startTiered(s3, { "flush.mode": "os" }, dir);
  const { port } = broker;
  const client = await connect(port);
  const produce = async (name: string, index: number, values: readonly Uint8Array[]): Promise<void> => {
    const records = plainBatch(
      values.map((value) => ({ value })),
      Date.now() as never,
      scans().crc32c,
    );
    const request = { acks: 1, timeoutMs: 60_000, topicData: [{ name, partitionData: [{ index, records }] }] };
    const { responses } = await client.call({ request: produceRequest, response: produceResponse }, request, 9);
    const { errorCode } = responses[0]!.partitionResponses[0]!;
    if (errorCode !== 0) throw new Error(`producing to ${name}: error code ${errorCode}`);
  };
  await createTopic(port, { name: "other", partitions: 1, configs: { "remote.storage.enable": "true" } });
  await offsetOf(port, "other", SPECIAL.latestTiered); // creates the metadata topic
  await createTopic(port, { name: TOPIC, partitions: 1, configs: { "retention.ms": "-1" } });
  const { topicId } = (await ask(port, metadataRequest, metadataResponse, { topics: [{ name: TOPIC }] })).topics[0]!;
  const partition = { topic: TOPIC, topicId, index: 0 };
  const random = new SystemRandom();
  const publish = (event: SegmentEvent) =>
    produce(REMOTE_METADATA_TOPIC, metadataPartitionOf(partition, 50), [encodeEvent({ partition, event }, 1, 0)]);
  for (let from = 0; from < count; from += AT_ONCE) {
    await produce(TOPIC, 0, Array(AT_ONCE).fill(Uint8Array.of(1)));
    await Promise.all(
      Array.from({ length: AT_ONCE }, (_, more) => from + more).flatMap((baseOffset) => {
        const segment = {
          id: random.uuid(),
          baseOffset,
          nextOffset: baseOffset + 1,
          maxTimestamp: Date.now(),
          sizeBytes: 128 * MIB,
          brokerId: 1,
          copiedAtMs: Date.now(),
          hasAborted: false,
          epochs: [{ epoch: 0, startOffset: baseOffset }],
        } as unknown as RemoteSegment;
        const finished = { kind: "updated", id: segment.id, state: SegmentState.COPY_FINISHED } as const;
        return [publish({ kind: "added", segment }), publish(finished)];
      }),
    );
  }
  client.close();
  await configure(port, TOPIC, "remote.storage.enable=true,local.retention.ms=1");
  await until(async () => (await offsetOf(port, TOPIC, SPECIAL.earliestLocal)) === count);
  await broker.stop();
}

interface Start {
  readonly ready: number;
  readonly loaded: number;
  readonly residentMib: number;
}

async function startOn(s3: Seaweed, dir: string, count: number): Promise<Start> {
  const starting = startTiered(s3, { "remote.log.manager.task.interval.ms": "30000" }, dir);
  const ready = await secondsOf(() => starting);
  const { pid, port, stop } = await starting;
  const more = await secondsOf(() =>
    until(async () => (await offsetOf(port, TOPIC, SPECIAL.latestTiered)) === count - 1, 5),
  );
  await Bun.sleep(IDLE_WAIT_MS);
  const residentKib = Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))![1]);
  await stop();
  return { ready, loaded: ready + more, residentMib: residentKib / 1024 };
}

export async function* catalog(s3: Seaweed, count: number): Figures {
  const few = `${s3.root}/few`;
  const many = `${s3.root}/many`;
  await prepare(s3, few, AT_ONCE);
  await prepare(s3, many, AT_ONCE + SEGMENTS);
  const rounds: (readonly [Start, Start])[] = [];
  while (rounds.length < count) {
    rounds.push([await startOn(s3, few, AT_ONCE), await startOn(s3, many, AT_ONCE + SEGMENTS)]);
    tell(`catalog: ${JSON.stringify(rounds.at(-1))}`);
  }
  const more = (figure: keyof Start): number => medianOf(rounds, ([short, long]) => long[figure] - short[figure]);
  yield ["100,000 more remote segments: until the broker is ready, s more", more("ready")];
  yield ["  until it can serve them, s more", more("loaded")];
  yield ["  resident memory, MiB more", more("residentMib")];
}
