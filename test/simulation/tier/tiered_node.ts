/** A simulated single node with the tiered topic "t". Several may share one world and its bucket. */
import { expect } from "bun:test";
import { ConfigResourceType } from "../../../engine/cluster/metadata/image.ts";
import { planIncrementalAlterConfigs } from "../../../engine/cluster/metadata/plans/plan_configs.ts";
import { batchesIn, recordsOfBatch } from "../../../engine/core/model/batch_run.ts";
import { nextOffsetOf } from "../../../engine/core/model/record_batch.ts";
import { fetchRequest, fetchResponse } from "../../../engine/core/wire/api/01_fetch.ts";
import { SILENT_LOGGER } from "../../../engine/io/logger.ts";
import { NOW, codecs, makeBatch } from "../../support/log_harness.ts";
import { SimulatedCodecs, SimulatedNode, World } from "../world.ts";
import { TIERED, TIERING, alterations, isOfSegment } from "./settings.ts";
import type { ConfigChanges } from "./settings.ts";
import { createLogEnvironment } from "../../../engine/storage/segment/log_environment.ts";
import { recoverOrSurvey } from "../../../engine/tools/salvage/recover.ts";
import { CountingRandom, TickingClock } from "../../support/store_harness.ts";

type Texts = Readonly<Record<string, string>>;

export class TieredNode extends SimulatedNode {
  readonly world: World;
  /** By offset. */
  written: string[] = [];

  constructor(world = new World(1), name = "original") {
    super(world, name, { ...TIERING, "log.cleaner.backoff.ms": "100" }, SILENT_LOGGER);
    this.world = world;
  }

  static withTopic(configs: Texts = {}): TieredNode {
    const node = new TieredNode();
    node.start();
    const all = Object.entries({ ...TIERED, ...configs }).map(([name, value]) => ({ name, value }));
    node.world.wait(
      node.store!.createTopics([{ name: "t", numPartitions: 1, replicationFactor: 1, assignments: [], configs: all }], {
        validateOnly: false,
      }),
    );
    return node;
  }

  /** Returns a copy of the node that is not started yet. A snapshot keeps the inodes. */
  copy(kind: "files" | "snapshot"): TieredNode {
    const copy = new TieredNode(this.world, "copy");
    copy.disk = this.disk.kill();
    copy.disk.copies += Number(kind === "files");
    copy.disk.mounts++;
    copy.written = [...this.written];
    return copy;
  }

  get partition() {
    this.until(() => this.store!.partitions.find("t", 0) !== undefined);
    return this.store!.partitions.find("t", 0)!;
  }

  get segmentKeys(): string[] {
    return [...this.world.bucket.objects.keys()].filter(isOfSegment).sort();
  }

  get problems(): string {
    return this.store!.problems.list(100)
      .problems.map(({ kind, reason }) => `${kind}: ${reason}`)
      .join("\n");
  }

  write(count: number, name = "old", fields: { timestamp?: number; key?: Uint8Array } = {}): this {
    for (let left = count; left > 0; left--) {
      const { partition } = this;
      const offset = partition.log.logEndOffset;
      const value = (this.written[offset] = `${name} ${offset}`.padEnd(40, "."));
      const appended = partition.append([makeBatch([{ value: Buffer.from(value), ...fields }])], "client");
      if (!appended.ok) throw new Error(appended.message);
      this.world.wait(appended.settled);
    }
    return this;
  }

  offload(): this {
    const { log } = this.partition;
    this.until(() => log.sizeBytes < 1500 && log.tiering.copiedUpTo === log.activeBaseOffset);
    return this;
  }

  configure(configs: ConfigChanges): void {
    const resources = [{ resourceType: ConfigResourceType.TOPIC, resourceName: "t", configs: alterations(configs) }];
    expect(
      this.world.wait(this.store!.change((context) => planIncrementalAlterConfigs(context, resources)))[0]!
        .errorMessage,
    ).toBeNull();
  }

  removeFolders(start: string): void {
    for (const name of this.disk.list("/data").filter((each) => each.startsWith(start)))
      this.disk.removeTree(`/data/${name}`);
  }

  /** As `millrace recover --accept-loss --partition t-0`. */
  acceptLoss(): void {
    const environment = createLogEnvironment({
      disk: this.disk,
      clock: new TickingClock(NOW),
      random: new CountingRandom(),
      codecs,
    });
    const quiet = { logger: SILENT_LOGGER, onProgress() {}, onFinding() {} };
    recoverOrSurvey({ ...quiet, environment, dir: "/data", nodeDirs: ["/data"], acceptsLoss: () => true }, true);
  }

  /** Reads from the log start offset for as long as the node serves records. */
  read(): string[] {
    const client = this.world.connect(this.name);
    const values = [] as string[];
    const { log } = this.partition;
    for (let next = log.logStartOffset, empty = 0; next < log.logEndOffset && empty < 20; empty++) {
      const topics = [{ topic: "t", partitions: [{ partition: 0, fetchOffset: next, partitionMaxBytes: 10_000 }] }];
      const call = client.call(
        { request: fetchRequest, response: fetchResponse },
        { maxWaitMs: 500, minBytes: 1, topics },
        12,
      );
      const records = this.world.wait(call).responses[0]!.partitions[0]!.records!;
      for (const span of batchesIn(records, 0, records.length)) {
        for (const { value } of recordsOfBatch(records, span, next, new SimulatedCodecs()))
          values.push(Buffer.from(value!).toString());
        [next, empty] = [nextOffsetOf(records, span.start), 0];
      }
    }
    client.close();
    return values;
  }

  until(isSo: () => boolean): void {
    const { time } = this.world;
    for (const endMs = time.nowMs + 90_000; !isSo(); time.step()) {
      if (time.nowMs > endMs) throw new Error(`never so: ${isSo.toString()}\n${this.problems}`);
    }
  }
}
