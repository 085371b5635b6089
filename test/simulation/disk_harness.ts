/** Runs three complete nodes with min.insync.replicas=2 and records their log lines, for disk fault tests. */
import type { LogFields, Logger } from "../../engine/io/logger.ts";
import type { Log } from "../../engine/storage/log/log.ts";
import { ConfigResourceType } from "../../engine/cluster/metadata/image.ts";
import type { PartitionImage } from "../../engine/cluster/metadata/image.ts";
import type { RecordInput } from "../../engine/core/model/records.ts";
import { produceRequest, produceResponse } from "../../engine/core/wire/api/00_produce.ts";
import {
  incrementalAlterConfigsRequest,
  incrementalAlterConfigsResponse,
} from "../../engine/core/wire/api/44_incremental_alter_configs.ts";
import { makeBatch, readValues } from "../support/log_harness.ts";
import { WholeHarness } from "./whole_harness.ts";
import type { WholeNode } from "./whole_node.ts";

const PRODUCE = { request: produceRequest, response: produceResponse } as const;
const ALTER = { request: incrementalAlterConfigsRequest, response: incrementalAlterConfigsResponse } as const;
const PRODUCE_BY_NAME = 12;

export class DiskHarness extends WholeHarness {
  readonly #lines: string[];

  constructor(properties: Readonly<Record<string, string>> = {}) {
    const lines: string[] = [];
    const logger = (name: string): Logger => {
      const at =
        (level: string) =>
        (message: string, fields?: LogFields): void =>
          void lines.push(`${name} ${level} ${message} ${JSON.stringify(fields)}`);
      return { debug: at("debug"), info: at("info"), warn: at("warn"), error: at("error") };
    };
    super({ logger, properties: { "min.insync.replicas": "2", ...properties } });
    this.#lines = lines;
  }

  node(id: number): WholeNode {
    return this.cluster.nodes[id - 1]!;
  }

  state(topic: string): PartitionImage {
    return this.cluster.image.topic(topic)!.partitions[0]!;
  }

  logAt(id: number, topic: string): Log {
    return this.node(id).store!.partitions.find(topic, 0)!.log;
  }

  valuesAt(id: number, topic: string): string[] {
    return readValues(this.logAt(id, topic));
  }

  logged(text: string): boolean {
    return this.#lines.some((line) => line.includes(text));
  }

  /** Sends one record to the leader. Resolves to the error code. */
  send(topic: string, value: string | RecordInput, acks = -1): Promise<number> {
    const leader = (): WholeNode | undefined => this.cluster.nodes[this.state(topic).leader - 1];
    this.until(() => leader()?.store?.partitions.find(topic, 0)?.isLed === true);
    const client = this.world.connect(leader()!.name);
    const topicData = [{ name: topic, partitionData: [{ index: 0, records: [makeBatch([value])] }] }];
    return client
      .call(PRODUCE, { acks, timeoutMs: 30_000, topicData }, PRODUCE_BY_NAME)
      .then(({ responses }) => responses[0]!.partitionResponses[0]!.errorCode)
      .finally(() => client.close());
  }

  produce(topic: string, value: string | RecordInput, acks = -1): number {
    return this.world.wait(this.send(topic, value, acks));
  }

  setConfig(topic: string, name: string, value: string): void {
    const { TOPIC } = ConfigResourceType;
    const resources = [{ resourceType: TOPIC, resourceName: topic, configs: [{ name, configOperation: 0, value }] }];
    this.world.wait(this.caller.anybody(ALTER, { resources, validateOnly: false }));
    this.until(() =>
      this.cluster.nodes.every(({ store }) => store === null || store.image.configs(TOPIC, topic).get(name) === value),
    );
  }
}
