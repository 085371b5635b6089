/** A data directory without its metadata log is left untouched, or its topics are rebuilt from their directories. */
import { describe, expect, test } from "bun:test";
import type { SimulatedDisk } from "../../../support/simulated/disk_simulated.ts";
import { appendAdopting } from "../../../../engine/cluster/store/adoption.ts";
import type { AppendStart, KnownTopics } from "../../../../engine/cluster/store/adoption.ts";
import { DATA_DIR, simulatedDisk } from "../../../support/log_harness.ts";
import {
  RecordingLogger,
  afterKill,
  append,
  createTopics,
  openStore,
  topic,
  valuesOf,
} from "../../../support/store_harness.ts";

const METADATA = `${DATA_DIR}/__cluster_metadata-0`;
const NOBODY_KNOWS: KnownTopics = () => null;

/** `sparse` has records in partitions 1 and 4 of 6. */
async function filled(): Promise<SimulatedDisk> {
  const disk = simulatedDisk();
  const store = await openStore({ disk });
  await createTopics(store, topic("orders"), topic("sparse", 6));
  await append(store.partitions.find("orders", 0)!, "a", "b");
  for (const index of [1, 4]) await append(store.partitions.find("sparse", index)!, `in ${index}`);
  await store.close();
  return disk;
}

function adopting(disk: SimulatedDisk, known = NOBODY_KNOWS) {
  const logger = new RecordingLogger();
  const adopt: AppendStart = (start, parts) => appendAdopting(start, parts, known);
  return { logger, opened: openStore({ disk, logger, firstId: 500, adopt }) };
}

/** Returns every disk modification made while `action` runs. */
async function changes(disk: SimulatedDisk, action: () => Promise<void>): Promise<string[]> {
  const seen: string[] = [];
  disk.plan = ({ kind, path }) => {
    seen.push(`${kind} ${path}`);
    return "go";
  };
  await action();
  disk.plan = null;
  return seen;
}

describe("without its metadata log a directory", () => {
  const ADVICE =
    "restore __cluster_metadata-0 and meta.properties from a backup, " +
    "or recreate the topics from their directories with " +
    "`millrace serve --adopt`";

  test("is refused and left as it was", async () => {
    const disk = await filled();
    disk.removeTree(METADATA);
    const before = disk.list(DATA_DIR);
    const touched = await changes(disk, async () => {
      const line = `${DATA_DIR} has the topic orders and 1 more, but no metadata log: ${ADVICE}`;
      await expect(openStore({ disk })).rejects.toThrow(line);
    });
    expect(touched).toEqual([]);
    expect(disk.list(DATA_DIR)).toEqual(before);
  });

  test("is refused, too, when that log is there and empty, or begins with damage", async () => {
    const empty = await filled();
    const damaged = afterKill(await filled());
    const log = `${METADATA}/00000000000000000000.log`;
    empty.install(log, new Uint8Array(0));
    damaged.flip(log, 40, 0xff);
    for (const disk of [empty, damaged]) {
      const before = [disk.list(DATA_DIR), disk.readAll(log)];
      await expect(openStore({ disk })).rejects.toThrow(ADVICE);
      expect([disk.list(DATA_DIR), disk.readAll(log)]).toEqual(before);
    }
  });

  test.each(["kill", "clean stop"])(
    "damaged in its middle, it is refused after a %s, too, and --adopt goes on",
    async (end) => {
      const disk = simulatedDisk();
      const running = await openStore({ disk });
      const log = `${METADATA}/00000000000000000000.log`;
      const written = () => disk.readAll(log)!.findLastIndex((byte) => byte !== 0);
      await createTopics(running, topic("before"));
      const damagedAt = written() + 80;
      for (const name of ["first", "second"]) {
        await createTopics(running, topic(name));
        await append(running.partitions.find(name, 0)!, `in ${name}`);
      }
      const killed = afterKill(disk);
      await running.close();
      const left = end === "kill" ? killed : disk;
      left.flip(log, damagedAt, 0xff);
      const files = () => [left.list(DATA_DIR).filter((name) => name !== ".lock"), left.readAll(log)];
      const before = files();
      const line = "has the topic first and 1 more, but its metadata log is damaged";
      await expect(openStore({ disk: left })).rejects.toThrow(line);
      expect(files()).toEqual(before);
      const store = await adopting(left).opened;
      expect([...store.image.topics()].map(({ name }) => name).sort()).toEqual(["before", "first", "second"]);
      expect(valuesOf(store.partitions.find("second", 0)!)).toEqual(["in second"]);
      await store.close();
    },
  );

  test("damaged behind its last topic it is refused, and --adopt goes on with what is whole", async () => {
    const disk = await filled();
    const log = `${METADATA}/00000000000000000000.log`;
    disk.flip(log, disk.fileSize(log) - 3, 0xff);
    const before = [disk.list(DATA_DIR), disk.readAll(log)];
    await expect(openStore({ disk })).rejects.toThrow(
      /is damaged at byte \d+ .* affects offsets \d+ to \d+: restore it and meta.properties from a backup/,
    );
    expect([disk.list(DATA_DIR), disk.readAll(log)]).toEqual(before);
    const store = await adopting(disk).opened;
    expect(store.image.topic("sparse")!.partitions.length).toBe(6);
    await store.close();
  });

  test("starts anew when it holds no partition", async () => {
    const disk = simulatedDisk();
    await (await openStore({ disk })).close();
    disk.removeTree(METADATA);
    const store = await openStore({ disk });
    expect(store.image.topicCount).toBe(0);
    await store.close();
  });
});

describe("--adopt", () => {
  test("makes topics from the folders, under their ids, with all records", async () => {
    const disk = await filled();
    const id = (await ids(disk))["orders"];
    disk.removeTree(METADATA);
    const { logger, opened } = adopting(disk);
    const store = await opened;
    expect(store.image.topic("orders")).toMatchObject({ id, partitions: [{ leader: 1, isr: [1], leaderEpoch: 1 }] });
    expect(valuesOf(store.partitions.find("orders", 0)!)).toEqual(["a", "b"]);
    expect(await append(store.partitions.find("orders", 0)!, "c")).toBe(2);
    // Five of the six partitions are recovered, because the last one left no trace on disk.
    expect(store.image.topic("sparse")!.partitions.length).toBe(5);
    expect(valuesOf(store.partitions.find("sparse", 4)!)).toEqual(["in 4"]);
    expect(valuesOf(store.partitions.find("sparse", 0)!)).toEqual([]);
    const told = logger.lines.join("\n");
    expect(told).toContain(
      "warn topic adopted from directories: partitions without one start empty " +
        '{"topic":"sparse","partitions":5,"without":"0,2-3"}',
    );
    expect(told).toMatch(/have no trace of .*configs .*quotas, ACLs and SCRAM credentials/);
    await store.close();
    const again = await openStore({ disk, firstId: 900 });
    expect(valuesOf(again.partitions.find("orders", 0)!)).toEqual(["a", "b", "c"]);
    await again.close();
  });

  test("lets nothing expire whose configs are lost", async () => {
    const disk = await filled();
    disk.removeTree(METADATA);
    const store = await adopting(disk).opened;
    expect(store.partitions.find("orders", 0)!.log.config).toMatchObject({ retentionMs: -1, retentionBytes: -1 });
    await store.close();
  });

  test("gives no producer an id that another had", async () => {
    const disk = await filled();
    disk.removeTree(METADATA);
    const store = await adopting(disk).opened;
    expect(await store.allocateProducerId()).toBeGreaterThan(1e15);
    await store.close();
  });

  test("changes nothing where the metadata knows every folder", async () => {
    const disk = await filled();
    const before = await ids(disk);
    const { logger, opened } = adopting(disk);
    await (await opened).close();
    expect(await ids(disk)).toEqual(before);
    expect(logger.lines.filter((line) => line.includes("folder"))).toEqual([]);
  });

  test("formats a directory of which only the folders are left", async () => {
    const disk = await filled();
    disk.removeTree(METADATA);
    for (const name of disk.list(DATA_DIR)) if (!/-\d+$/.test(name)) disk.remove(`${DATA_DIR}/${name}`);
    const before = disk.list(DATA_DIR);
    await expect(openStore({ disk })).rejects.toThrow(
      "no meta.properties: restore it and __cluster_metadata-0 from a backup, or recreate the topics",
    );
    expect(disk.list(DATA_DIR)).toEqual(before);
    const store = await adopting(disk).opened;
    expect(valuesOf(store.partitions.find("orders", 0)!)).toEqual(["a", "b"]);
    await store.close();
  });

  test("takes a folder of another broker, which was killed, and recovers it however clean the own stop was", async () => {
    const source = simulatedDisk();
    const running = await openStore({ disk: source, firstId: 300 });
    await createTopics(running, topic("brought"));
    await append(running.partitions.find("brought", 0)!, "x", "y");
    const killed = afterKill(source);
    await running.close();
    const disk = await filled();
    for (const name of killed.list(`${DATA_DIR}/brought-0`)) {
      disk.install(`${DATA_DIR}/brought-0/${name}`, killed.readAll(`${DATA_DIR}/brought-0/${name}`)!);
    }
    disk.flip(`${DATA_DIR}/brought-0/00000000000000000000.log`, 70, 0xff);
    const store = await adopting(disk).opened;
    expect(valuesOf(store.partitions.find("brought", 0)!)).toEqual([]);
    expect(valuesOf(store.partitions.find("orders", 0)!)).toEqual(["a", "b"]);
    await store.close();
  });

  test("goes on compacting what was compacted", async () => {
    const disk = await filled();
    disk.removeTree(METADATA);
    disk.install(`${DATA_DIR}/cleaner-offset-checkpoint`, new TextEncoder().encode("0\n1\norders 0 1\n"));
    const store = await adopting(disk).opened;
    expect(store.partitions.find("orders", 0)!.log.config.cleanupPolicy).toEqual(["compact"]);
    await store.close();
  });

  test("puts aside what cannot be a topic, and says why", async () => {
    const disk = await filled();
    const copied = disk.readAll(`${DATA_DIR}/orders-0/partition.metadata`)!;
    disk.removeTree(METADATA);
    for (const name of ["ordert-0", "to:pic-0", "huge-2000000000"]) disk.makeDirectory(`${DATA_DIR}/${name}`);
    disk.install(`${DATA_DIR}/ordert-0/partition.metadata`, copied);
    const { logger, opened } = adopting(disk);
    const store = await opened;
    expect([...store.image.topics()].map(({ name }) => name).sort()).toEqual(["orders", "sparse"]);
    const told = logger.lines.filter((line) => line.includes("is not adopted")).join("\n");
    expect(told).toContain("is of another topic");
    expect(told).toContain("no topic can have this name");
    expect(told).toContain("more than 10000 partitions");
    await store.close();
  });
});

async function ids(disk: SimulatedDisk): Promise<Record<string, string>> {
  const store = await openStore({ disk, firstId: 700 });
  const found = Object.fromEntries([...store.image.topics()].map(({ id, name }) => [name, id]));
  await store.close();
  return found;
}
