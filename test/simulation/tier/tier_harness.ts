/** A simulated cluster with tiered storage, and one topic "t" whose segments hold a few records each. */
import { expect } from "bun:test";
import { ConfigResourceType } from "../../../engine/cluster/metadata/image.ts";
import { planIncrementalAlterConfigs } from "../../../engine/cluster/metadata/plans/plan_configs.ts";
import { AbortedProducers } from "../../../engine/core/model/aborted_producers.ts";
import { batchesIn, recordsOfBatch } from "../../../engine/core/model/batch_run.ts";
import type { Offset } from "../../../engine/core/model/offsets.ts";
import { nextOffsetOf } from "../../../engine/core/model/record_batch.ts";
import { fetchRequest, fetchResponse } from "../../../engine/core/wire/api/01_fetch.ts";
import { listOffsetsRequest, listOffsetsResponse } from "../../../engine/core/wire/api/02_list_offsets.ts";
import type { ClusterOptions } from "../cluster.ts";
import { ClusterHarness } from "../cluster_harness.ts";
import { STATE_TOPIC, TransactionSteps } from "../transaction_steps.ts";
import { SimulatedCodecs } from "../world.ts";
import { TIERED, TIERING, alterations, isOfSegment } from "./settings.ts";
import type { ConfigChanges } from "./settings.ts";

type Texts = Readonly<Record<string, string>>;

export class TierHarness extends ClusterHarness {
  readonly bucket = this.world.bucket;
  /** The values that `write` has produced successfully. */
  readonly written: string[] = [];

  constructor(
    seed: number,
    replicas: number[],
    configs: Texts = {},
    properties: Texts = {},
    more: Partial<ClusterOptions> = {},
  ) {
    super(seed, 3, { ...TIERING, ...properties }, more);
    this.createTopic("t", [replicas], { ...TIERED, ...configs });
  }

  get leader(): number {
    this.until(() => this.isLed("t"));
    return this.partition("t").leader;
  }

  get log() {
    return this.logAt(this.leader, "t");
  }

  write(count: number, name = "record"): void {
    for (let left = count; left > 0; left--) {
      const value = `${name} ${this.written.length}`.padEnd(40, ".");
      let response = this.produce("t", value);
      let attempts = 1;
      for (; response.errorCode !== 0; response = this.produce("t", value)) {
        expect(attempts++, `error ${response.errorCode}`).toBeLessThan(50);
        this.world.time.advance(100);
      }
      // An attempt that failed may have been stored.
      while (attempts > 1 && this.written.length < response.baseOffset) this.written.push(value);
      this.written.push(value);
    }
  }

  /** Waits until these replicas keep no more than local retention requires. */
  untilOffloaded(ids = [this.leader]): void {
    this.until(
      () =>
        ids.every((id) => this.logAt(id, "t").sizeBytes < 1500) &&
        this.log.tiering.copiedUpTo >= this.log.activeBaseOffset,
    );
  }

  transaction(id: string): TransactionSteps {
    if (this.cluster.image.topic(STATE_TOPIC) === undefined)
      this.createTopic(STATE_TOPIC, [[3]], { "cleanup.policy": "compact" });
    return new TransactionSteps(this, id);
  }

  /** Returns the error message, or null on success. */
  configure(configs: ConfigChanges): string | null {
    const resources = [{ resourceType: ConfigResourceType.TOPIC, resourceName: "t", configs: alterations(configs) }];
    return this.world.wait(this.cluster.controller.change((context) => planIncrementalAlterConfigs(context, resources)))
      .results[0]!.errorMessage;
  }

  fetch(fetchOffset: number, { at = this.leader, committed = false, maxWaitMs = 100, maxBytes = 700 } = {}) {
    const topics = [{ topic: "t", partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: maxBytes }] }];
    const request = {
      maxWaitMs,
      minBytes: 1,
      maxBytes,
      isolationLevel: Number(committed),
      topics,
      forgottenTopicsData: [],
    };
    return this.call(at, { request: fetchRequest, response: fetchResponse }, request, 12).responses[0]!.partitions[0]!;
  }

  /** Reads like a consumer. No response may have an error. */
  read(from = 0, how: { at?: number; committed?: boolean } = {}): string[] {
    const values: string[] = [];
    for (let next = from, empty = 0; ;) {
      const { abortedTransactions, errorCode, highWatermark, lastStableOffset, records } = this.fetch(next, how);
      expect(errorCode, `at offset ${next}`).toBe(0);
      if (next >= (how.committed === true ? lastStableOffset : highWatermark)) return values;
      empty = records!.length === 0 ? empty + 1 : 0;
      expect(empty, `offset ${next} is never served`).toBeLessThan(100);
      const aborted = new AbortedProducers(abortedTransactions ?? []);
      for (const span of batchesIn(records!, 0, records!.length)) {
        const shown = aborted.covers(records!, span)
          ? []
          : recordsOfBatch(records!, span, next as Offset, new SimulatedCodecs());
        for (const { value } of shown) values.push(Buffer.from(value!).toString());
        next = nextOffsetOf(records!, span.start);
      }
    }
  }

  offsetAt(timestamp: number) {
    const topics = [{ name: "t", partitions: [{ partitionIndex: 0, timestamp }] }];
    const call = { request: listOffsetsRequest, response: listOffsetsResponse };
    return this.call(this.leader, call, { replicaId: -1, isolationLevel: 0, topics }).topics[0]!.partitions[0]!;
  }

  problemsAt(id = this.leader) {
    return this.node(id).store!.problems.list(100).problems;
  }

  /** The first offsets of the segments that have any object. */
  storedSegments(): number[] {
    const stems = new Set(
      [...this.bucket.objects.keys(), ...this.bucket.unfinished]
        .filter(isOfSegment)
        .map((key) => key.split("/").at(-1)!.split(".")[0]!),
    );
    return Array.from(stems, (stem) => Number(stem.slice(0, 20))).sort((one, other) => one - other);
  }

  untilBucketEmpty(): void {
    this.until(() => this.storedSegments().length === 0);
  }
}
