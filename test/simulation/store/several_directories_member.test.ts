/** What a broker with several data directories reports about them to the controller. */
import { expect, test } from "bun:test";
import type { Uuid } from "../../../engine/core/base/uuid.ts";
import { LOST_DIRECTORY } from "../../../engine/cluster/controller/directories.ts";
import type { Heartbeat } from "../../../engine/cluster/controller/broker_sessions.ts";
import type { BrokerRegistration } from "../../../engine/cluster/controller/registration.ts";
import { SimulatedDisk } from "../../support/simulated/disk_simulated.ts";
import { SILENT_LOGGER } from "../../../engine/io/logger.ts";
import { parseMetaProperties } from "../../../engine/storage/directory/meta_properties.ts";
import { partitionRecord } from "../../../engine/cluster/metadata/image_records.ts";
import type { PartitionImage } from "../../../engine/cluster/metadata/image.ts";
import { formatDirectory } from "../../../engine/cluster/metadata/log/format.ts";
import { BrokerConfig } from "../../../engine/core/config/broker_config.ts";
import { DataDirectoryError } from "../../../engine/core/model/errors.ts";
import { ClusterMember } from "../../../engine/cluster/member/cluster_member.ts";
import { FollowedMetadata } from "../../../engine/cluster/store/followed_metadata.ts";
import type { BrokerDirectories } from "../../../engine/cluster/store/several_directories.ts";
import { openMember } from "../../../engine/cluster/store/store_opening.ts";
import { MEMBER_SETTINGS } from "../cluster.ts";
import { NODE_ID, bootstrapped, numberedId, replayed } from "../../support/images.ts";
import { NOW, codecs, microtasks } from "../../support/log_harness.ts";
import { CountingRandom, TickingClock, append } from "../../support/store_harness.ts";

const CLUSTER_ID = "c";
const UNASSIGNED = "AAAAAAAAAAAAAAAAAAAAAQ" as Uuid;
const TOPIC = numberedId(1);

const led = (): PartitionImage => ({
  replicas: [NODE_ID],
  directories: [UNASSIGNED],
  isr: [NODE_ID],
  removingReplicas: [],
  addingReplicas: [],
  leader: NODE_ID,
  leaderRecoveryState: 0,
  leaderEpoch: 0 as never,
  partitionEpoch: 0,
  eligibleLeaderReplicas: [],
  lastKnownElr: [],
});

function broker(disks: readonly SimulatedDisk[]) {
  const clock = new TickingClock(NOW);
  const random = new CountingRandom(5_000);
  const registrations: BrokerRegistration[] = [];
  const heartbeats: Heartbeat[] = [];
  const image = replayed(bootstrapped().image, [
    { kind: "topic", version: 0, value: { name: "t", topicId: TOPIC } },
    ...[0, 1, 2, 3].map((index) => partitionRecord(TOPIC, index, led(), 30)),
  ]);
  const member = new ClusterMember({
    nodeId: NODE_ID,
    clusterId: CLUSTER_ID,
    endpoints: [],
    features: [],
    rack: null,
    clock,
    random,
    logger: SILENT_LOGGER,
    settings: MEMBER_SETTINGS,
    controller: {
      registerBroker(registration) {
        registrations.push(registration);
        return Promise.resolve(7);
      },
      heartbeat(heartbeat) {
        heartbeats.push(heartbeat);
        return Promise.resolve({
          isCaughtUp: true,
          isFenced: heartbeat.wantsFence,
          shouldShutDown: false,
          handsOver: true,
          recalledLeases: [],
          sickBrokers: [],
          time: { kind: "uncompared" },
        });
      },
      alterPartitions: () => Promise.resolve([]),
    },
    followMetadata: () => Promise.resolve(new FollowedMetadata(image)),
    connect: () => new Promise(() => {}),
  });
  const [first, ...others] = disks.map((disk, at) => ({ dir: `/${"abc"[at]}`, disk }));
  let directories: BrokerDirectories | null = null;
  const opened = openMember(
    {
      ...first!,
      others,
      clock,
      random,
      codecs,
      clusterId: CLUSTER_ID,
      logger: SILENT_LOGGER,
      config: BrokerConfig.defaults().withStatic("node.id", String(NODE_ID)),
    },
    (joining) => {
      directories = joining.directories;
      return member.join(joining);
    },
  );
  return { clock, heartbeats, member, opened, registrations, directories: () => directories! };
}

function formatted(count: number): SimulatedDisk[] {
  const clock = new TickingClock(NOW);
  const random = new CountingRandom(100);
  return Array.from({ length: count }, (_, at) => {
    const disk = new SimulatedDisk();
    const dir = `/${"abc"[at]}`;
    disk.makeDirectory(dir);
    formatDirectory({ disk, clock, random, dir, nodeId: NODE_ID, clusterId: CLUSTER_ID });
    return disk;
  });
}

test("all are registered, replicas are spread, and a failed disk is told without leaving the cluster", async () => {
  const disks = formatted(2);
  const { clock, directories, heartbeats, member, opened, registrations } = broker(disks);
  const store = await opened;
  const { ids, placeOf } = directories();
  expect(ids.length).toBe(2);
  expect(registrations.map(({ logDirs }) => logDirs)).toEqual([ids]);
  for (const index of [0, 1, 2, 3]) await append(store.partitions.find("t", index)!, `${index}`);
  const places = [0, 1, 2, 3].map((index) => placeOf("t", index, UNASSIGNED));
  expect(ids.map((id) => places.filter((place) => place === id).length)).toEqual([2, 2]);
  await member.ready();
  expect(directories().failedIds()).toEqual([]);

  const before = heartbeats.length;
  disks[1]!.plan = ({ kind }) => (kind === "write" ? "EIO" : "go");
  const [well, ill] = ids.map((id) => places.indexOf(id));
  await append(store.partitions.find("t", ill!)!, "lost").catch(() => null);
  await microtasks();
  expect(heartbeats.length).toBeGreaterThan(before);
  expect(directories().failedIds()).toEqual([ids[1]!]);
  expect(heartbeats.at(-1)!.wantsFence).toBe(false);
  expect(await append(store.partitions.find("t", well!)!, "more")).toBe(1);

  // The broker self-fences when the disk of the metadata log fails.
  disks[0]!.plan = ({ kind }) => (kind === "write" ? "EIO" : "go");
  await append(store.partitions.find("t", well!)!, "lost").catch(() => null);
  await microtasks();
  clock.advance(MEMBER_SETTINGS.heartbeatMs);
  await microtasks();
  expect(heartbeats.at(-1)!.wantsFence).toBe(true);
  member.stop();
  await store.close();
});

test("a directory that is not formatted may be a disk that is not mounted", async () => {
  const [first] = formatted(1);
  const error = await broker([first!, new SimulatedDisk()]).opened.catch((reason: unknown) => reason);
  expect(error).toBeInstanceOf(DataDirectoryError);
  expect((error as Error).message).toStartWith("/b is not formatted: mount its disk");
});

test("a directory that cannot be opened is left out, and its replicas are not begun anew elsewhere", async () => {
  const disks = formatted(3);
  const lost = parseMetaProperties(disks[1]!.readAll("/b/meta.properties")!);
  const ill = disks[1]!.kill();
  ill.plan = () => "EIO";
  const { directories, member, opened, registrations } = broker([disks[0]!, ill, disks[2]!]);
  const store = await opened;
  const { ids, placeOf } = directories();
  expect(registrations.map(({ logDirs }) => logDirs)).toEqual([ids]);
  expect(ids.length).toBe(2);
  const { directoryId } = (lost as { value: { directoryId: Uuid } }).value;
  expect(ids).not.toContain(directoryId);
  expect(placeOf("t", 0, directoryId)).toBe(directoryId);
  expect([...ids]).toContain(placeOf("t", 1, UNASSIGNED));
  expect([...ids]).toContain(placeOf("t", 2, LOST_DIRECTORY));
  member.stop();
  await store.close();
});
