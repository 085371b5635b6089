/** Apache Kafka's controllers can assign a tiered topic to a Millrace broker, which must not serve it. */
import { expect, test } from "bun:test";
import { ConfigResourceType } from "../../engine/cluster/metadata/image.ts";
import { DONE } from "../../engine/cluster/metadata/plans/plan.ts";
import { configRecord } from "../../engine/cluster/metadata/configs/topic_configs.ts";
import { ErrorCode } from "../../engine/core/model/error_code.ts";
import { listOffsetsRequest, listOffsetsResponse } from "../../engine/core/wire/api/02_list_offsets.ts";
import { ClusterHarness } from "./cluster_harness.ts";

const LIST_OFFSETS = { request: listOffsetsRequest, response: listOffsetsResponse } as const;

/** Our own controller refuses the config, so the test writes the record as Kafka's would. */
function setTiered({ cluster, world }: ClusterHarness, value: string): void {
  const records = [configRecord(ConfigResourceType.TOPIC, "t", "remote.storage.enable", value)];
  world.wait(cluster.controller.change(() => ({ records, results: [DONE] })));
  world.time.advance(1_000);
}

function earliestError(harness: ClusterHarness): number {
  const topics = [{ name: "t", partitions: [{ partitionIndex: 0, timestamp: -2 }] }];
  return harness.call(1, LIST_OFFSETS, { replicaId: -1, isolationLevel: 0, topics }).topics[0]!.partitions[0]!
    .errorCode;
}

test.each(["while it runs", "before its start"])(
  "a broker holds no replica of a topic that became tiered %s",
  (when) => {
    const harness = new ClusterHarness(61, 2);
    harness.createTopic("t", [[1, 2]]);
    harness.createTopic("plain", [[1, 2]]);
    harness.produce("t", "one");
    setTiered(harness, "true");
    if (when === "before its start") for (const id of [1, 2]) harness.restart(id);
    harness.until(() => harness.partition("t").leader === -1); // both brokers report the replica as lost

    expect([ErrorCode.KAFKA_STORAGE_ERROR, ErrorCode.NOT_LEADER_OR_FOLLOWER] as number[]).toContain(
      earliestError(harness),
    );
    for (const id of [1, 2]) {
      const { partitions, problems } = harness.node(id).store!;
      expect(partitions.find("t", 0)).toBeUndefined();
      expect(problems.list(10).problems).toMatchObject([{ kind: "topic_not_supported", level: "error", topic: "t" }]);
      expect(harness.foldersAt(id, "t")).toEqual(["t-0"]);
    }
    expect(harness.produce("plain", "served").errorCode).toBe(0);

    setTiered(harness, "false");
    expect(harness.produce("t", "two").errorCode).toBe(0);
    harness.untilIsr("t", [1, 2]);
    for (const id of [1, 2]) {
      expect(harness.valuesAt(id, "t")).toEqual(["one", "two"]);
      expect(harness.node(id).store!.problems.list(10).problems).toEqual([]);
    }
  },
);
