/**
 * Packs a node of a release at the feature levels of Kafka 4.4, with CIDR ACLs and dead letters that are not yet written.
 *
 *   bun test/system/promises/golden_features.ts RELEASE OUT      as for golden.ts
 */
import { deepStrictEqual as same } from "node:assert";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { until } from "../../support/programs/until.ts";
import { createTopic, produce } from "./contents.ts";
import { NODE, WITH_ACLS, Worker } from "./feature_contents.ts";
import type { FeatureInventory } from "./feature_contents.ts";
import { FixedService } from "./fixed_service.ts";
import { pack } from "./golden.ts";

const ACCEPT = 1;
const RELEASE = 2;
const REJECT = 3;

/** The queue needs two replicas in sync, and its second broker is gone. */
async function createBlockedQueue(release: string, root: string, node: FixedService): Promise<void> {
  const flags = [...WITH_ACLS, "--join", `${NODE.host}:${NODE.port}`];
  await using second = await FixedService.start(
    release,
    join(root, "second"),
    { ...NODE, port: NODE.port + 100 },
    flags,
  );
  const configs = "--config errors.deadletterqueue.group.enable=true --config min.insync.replicas=2";
  await node.says(`topics --create --topic dlq.jobs --replica-assignment 1:2 ${configs}`);
  await second.stop();
  await until("the ISR has shrunk", async () => /Isr: 1\s/.test(await node.says("topics --describe --topic dlq.jobs")));
}

async function record(release: string, root: string, out: string): Promise<void> {
  const dir = join(root, "features");
  await using node = await FixedService.start(release, dir, NODE, WITH_ACLS);
  await createBlockedQueue(release, root, node);
  await node.says("features upgrade --release-version 4.4");
  for (const [topic, range] of Object.entries({ near: "127.0.0.0/8", far: "10.0.0.0/8" })) {
    await node.says(`topics --create --topic ${topic}`);
    await node.says(`acls --add --allow-principal User:ANONYMOUS --topic ${topic} --allow-host ${range}`);
  }
  const configs = [
    "errors.deadletterqueue.topic.name=dlq.jobs",
    "errors.deadletterqueue.copy.record.enable=true",
    "share.auto.offset.reset=earliest",
  ];
  await node.says(`configs --alter --entity-type groups --entity-name workers --add-config ${configs.join(",")}`);
  const client = await node.connect();
  const inventory: FeatureInventory = { topicId: await createTopic(client, "jobs", 1) };
  await produce(client, "jobs", 0, ["job 0", "job 1", "job 2", "job 3", "job 4"]);
  const worker = new Worker(client, inventory.topicId, "AAAAAAAAAAAAAAAAAAAAAQ");
  same(await worker.acquire(), [0, 1, 2, 3, 4]);
  await worker.acknowledge([ACCEPT, REJECT, ACCEPT, REJECT, RELEASE]);
  client.close();
  await node.stop();
  pack(out, "features", dir, inventory);
}

const [release, out] = process.argv.slice(2).map((path) => resolve(path));
if (release === undefined || out === undefined) throw new Error("give two folders: the release and the output");
const root = mkdtempSync(join(tmpdir(), "millrace-golden-"));
try {
  await record(release, root, out);
} finally {
  rmSync(root, { recursive: true, force: true });
}
