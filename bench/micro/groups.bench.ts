/**
 * What a group coordinator does for one commit, and for the start: records to bytes and back, commits one
 * after the other and many at a time, and the load of a partition beside a timer that ticks.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { bench, do_not_optimize, group, run } from "mitata";
import { ZERO_UUID } from "../../engine/core/base/uuid.ts";
import { offsetRecord } from "../../engine/server/coordinators/group/committed_offset.ts";
import { GroupCoordinator } from "../../engine/server/coordinators/group/group_coordinator.ts";
import { parseGroupRecord } from "../../engine/server/coordinators/group/group_records.ts";
import { SystemClock } from "../../engine/io/clock.ts";
import { NativeCodecs } from "../../engine/io/codecs/compression.ts";
import { SILENT_LOGGER } from "../../engine/io/logger.ts";
import { SystemRandom } from "../../engine/io/random.ts";
import { parseBrokerConfig } from "../../engine/core/config/broker_config.ts";
import type { Store } from "../../engine/cluster/store/store.ts";
import { openSharedStore } from "../../engine/embed/shared_store.ts";

const TOPIC = "orders";
const MANY = 64;
const LOADED = 500_000;
const PER_COMMIT = 500;

const shared = {
  clock: new SystemClock(),
  random: new SystemRandom(),
  codecs: new NativeCodecs(),
  logger: SILENT_LOGGER,
};

async function open(dir: string, flushMode: string) {
  const { config } = parseBrokerConfig(new Map([["flush.mode", flushMode], ["offsets.topic.num.partitions", "1"]]));
  const store = await openSharedStore({ dir, config: config!, ...shared });
  const groups = new GroupCoordinator({ store, ...shared });
  groups.start();
  await groups.ensureTopic();
  const topic = { name: TOPIC, numPartitions: PER_COMMIT, replicationFactor: 1, assignments: [], configs: [] };
  await store.createTopics([topic], { validateOnly: false });
  return { store, groups };
}

const offset = (partition: number) => ({ partition, offset: 123_456_789, leaderEpoch: 0, metadata: "" });

const commitOf = (store: Store, groupId: string, count: number) => ({
  groupId,
  memberId: "",
  groupInstanceId: null,
  epoch: -1,
  isTransactional: false,
  apiVersion: 9,
  retentionMs: -1,
  topics: [{
    name: TOPIC,
    id: store.image.topic(TOPIC)?.id ?? ZERO_UUID,
    partitions: Array.from({ length: count }, (_, partition) => offset(partition)),
  }],
});

const dirs: string[] = [];
const folder = (): string => {
  const dir = mkdtempSync(join(tmpdir(), "millrace-bench-groups-"));
  dirs.push(dir);
  return dir;
};

group("one offset as a record", () => {
  const value = {
    offset: 123_456_789,
    leaderEpoch: 0,
    metadata: "",
    commitTimestampMs: 1.7e12,
    expireTimestampMs: -1,
    topicId: ZERO_UUID,
  };
  const record = offsetRecord("a-group", TOPIC, 3, value);
  bench("encode", () => do_not_optimize(offsetRecord("a-group", TOPIC, 3, value)));
  bench("parse", () => do_not_optimize(parseGroupRecord(record)));
});

for (const flushMode of ["os", "commit"]) {
  const { groups, store } = await open(folder(), flushMode);
  const one = commitOf(store, "one", 1);
  const all = Array.from({ length: MANY }, (_, index) => commitOf(store, `group-${index}`, 1));
  const ask = {
    groupId: "one", memberId: null, memberEpoch: -1, requireStable: true,
    topics: [{ name: TOPIC, id: ZERO_UUID, partitions: [0] }],
  };
  group(`flush.mode=${flushMode}`, () => {
    bench("commit, awaited", async () => do_not_optimize(await groups.commitOffsets(one)));
    bench(`${MANY} commits, then awaited`, async () => {
      do_not_optimize(await Promise.all(all.map((commit) => groups.commitOffsets(commit))));
    });
    bench("fetch, awaited", async () => do_not_optimize(await groups.fetchOffsets(ask)));
  });
}

await run();

const dir = folder();
const filled = await open(dir, "os");
for (let index = 0; index < LOADED / PER_COMMIT; index++) {
  await filled.groups.commitOffsets(commitOf(filled.store, `group-${index}`, PER_COMMIT));
}
filled.groups.stop();
const again = new GroupCoordinator({ store: filled.store, ...shared });
let longestMs = 0;
let lastAt = performance.now();
const ticking = setInterval(() => {
  longestMs = Math.max(longestMs, performance.now() - lastAt);
  lastAt = performance.now();
}, 1);
const startedAt = performance.now();
let listed: unknown = null;
while (!Array.isArray(listed)) listed = await again.listGroups({ states: [], types: [] });
const tookMs = performance.now() - startedAt;
clearInterval(ticking);
console.log(`\nload of ${LOADED} offsets: ${Math.round(tookMs)} ms, the loop held for ${longestMs.toFixed(1)} ms at most`);
await filled.store.close();
for (const one of dirs) rmSync(one, { recursive: true, force: true });
process.exit(0);
