import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { executeReassignment } from "../../../engine/tools/admin/replicas/reassign_execute.ts";
import { Flags } from "../../../engine/tools/shell/command.ts";
import type { Terminal } from "../../../engine/tools/shell/command.ts";
import type { Cluster } from "../../../engine/cluster/client/cluster.ts";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import { findApi } from "../../../engine/core/wire/apis.ts";

const dir = mkdtempSync(join(tmpdir(), "millrace-reassign-"));
afterAll(() => rmSync(dir, { recursive: true }));

/** Runs --execute against a cluster that rejects it, and returns the configs that the command deleted. */
async function deletedByRejection(isMovingDirectory: boolean, flags: Record<string, string>): Promise<string[]> {
  const deleted: string[] = [];
  const other = { name: "other", partitions: [{ partitionIndex: 0, isFutureKey: isMovingDirectory }] };
  const responses: Record<string, object> = {
    DescribeCluster: { brokers: [{ brokerId: 1, host: "localhost" }], machines: [], furtherBrokers: [] },
    ListPartitionReassignments: { topics: [] },
    Metadata: { topics: [{ name: "t", errorCode: 0, partitions: [{ partitionIndex: 0, replicaNodes: [1] }] }] },
    DescribeLogDirs: { results: [{ errorCode: 0, logDir: "/data", topics: [other] }] },
    AlterPartitionReassignments: { errorCode: ErrorCode.CLUSTER_AUTHORIZATION_FAILED },
    IncrementalAlterConfigs: { responses: [] },
  };
  type Request = { resources?: { configs: { name: string; value: string | null }[] }[] };
  const call = ({ request }: { request: { apiKey: number } }, { resources = [] }: Request) => {
    for (const { name, value } of resources.flatMap(({ configs }) => configs)) if (value === null) deleted.push(name);
    return Promise.resolve({ errorCode: 0, errorMessage: null, ...responses[findApi(request.apiKey)!.name] });
  };
  const cluster = { any: call, broker: () => Promise.resolve({ call }), learn() {} } as unknown as Cluster;
  const path = join(dir, "plan.json");
  writeFileSync(path, JSON.stringify({ partitions: [{ topic: "t", partition: 0, replicas: [1] }] }));
  const terminal = { out() {}, error() {} } as unknown as Terminal;
  const executed = executeReassignment(cluster, new Flags({ ...flags, "reassignment-json-file": path }), terminal);
  await expect(executed).rejects.toThrow("the reassignment");
  return deleted;
}

test("a rejected --execute clears the throttle that it has set", async () => {
  expect(await deletedByRejection(false, { throttle: "1000" })).toContain("leader.replication.throttled.rate");
});

test("a rejected --execute keeps the throttle of a running directory move", async () => {
  const deleted = await deletedByRejection(true, { throttle: "1000" });
  expect(deleted).toContain("leader.replication.throttled.rate");
  expect(deleted).not.toContain("replica.alter.log.dirs.io.max.bytes.per.second");
});

test("a rejected --execute without a throttle clears none", async () => {
  expect(await deletedByRejection(false, {})).toEqual([]);
});
