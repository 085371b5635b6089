/** Times adding a second replica to a large partition, with and without tiering. */
import { metadataRequest, metadataResponse } from "../../engine/core/wire/api/03_metadata.ts";
import {
  alterPartitionReassignmentsRequest,
  alterPartitionReassignmentsResponse,
} from "../../engine/core/wire/api/45_alter_partition_reassignments.ts";
import { ask } from "../../test/support/node/nodes.ts";
import type { Seaweed } from "../../test/support/objects/seaweed.ts";
import { deleteTopic } from "../load/admin.ts";
import { millraceKind } from "../nodes/kinds.ts";
import { Trio } from "../nodes/trio.ts";
import { MIB, SPECIAL, TIERING, entryOfRun, fill, offsetOf, secondsOf, tell, until } from "./tools.ts";
import type { Figures, Texts } from "./tools.ts";

const SIZE_MIB = 10 * 1024;
const LOCAL_MIB = 256;
const SEGMENT_MIB = 64;

async function secondsToJoin(trio: Trio, name: string, configs: Texts): Promise<number> {
  const { port } = trio.leader;
  const partition = async () =>
    (await ask(port, metadataRequest, metadataResponse, { topics: [{ name }] })).topics[0]!.partitions[0]!;
  const assign = (replicas: number[]) =>
    ask(port, alterPartitionReassignmentsRequest, alterPartitionReassignmentsResponse, {
      topics: [{ name, partitions: [{ partitionIndex: 0, replicas }] }],
    });
  await trio.createTopic(name, { "segment.bytes": String(SEGMENT_MIB * MIB), "min.insync.replicas": "1", ...configs });
  await assign([1]);
  await until(async () => (await partition()).replicaNodes.length === 1);
  tell(`replica: writing ${SIZE_MIB} MiB to ${name}`);
  await fill(port, name, SIZE_MIB);
  const localFrom = (await offsetOf(port, name, SPECIAL.latest)) * (1 - (LOCAL_MIB + 1.5 * SEGMENT_MIB) / SIZE_MIB);
  if ("remote.storage.enable" in configs)
    await until(async () => (await offsetOf(port, name, SPECIAL.earliestLocal)) >= localFrom);
  Bun.spawnSync(["sync"]);
  const seconds = await secondsOf(async () => {
    await assign([1, 2]);
    await until(async () => (await partition()).isrNodes.length === 2, 10);
  });
  await deleteTopic(port, name);
  return seconds;
}

export async function* replica(s3: Seaweed): Figures {
  const trio = await Trio.format(
    millraceKind(entryOfRun(), {
      ...TIERING,
      "rsm.config.storage.s3.endpoint.url": s3.endpoint,
      "rsm.config.storage.aws.access.key.id": s3.env.AWS_ACCESS_KEY_ID,
      "rsm.config.storage.aws.secret.access.key": s3.env.AWS_SECRET_ACCESS_KEY,
    }),
  );
  await trio.makeWhole();
  const plain = await secondsToJoin(trio, "plain", {});
  yield ["a new replica of 10 GiB until it is in sync, s", plain];
  const configs = { "remote.storage.enable": "true", "local.retention.bytes": String(LOCAL_MIB * MIB) };
  const tiered = await secondsToJoin(trio, "tiered", configs);
  yield [`  with ${LOCAL_MIB} MiB of it local, s`, tiered];
  yield ["  relative to that without tiering", tiered / plain];
  await Promise.all(trio.nodes.map((node) => node.kill()));
}
