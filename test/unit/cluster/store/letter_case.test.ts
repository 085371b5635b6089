/** Topics whose names differ only by case, and a new data directory as macOS leaves it. */
import { describe, expect, test } from "bun:test";
import { deleteTopics } from "../../../../engine/cluster/store/metadata_changes.ts";
import { directoryOf } from "../../../../engine/cluster/store/replica_moves.ts";
import type { Store } from "../../../../engine/cluster/store/store.ts";
import { ZERO_UUID } from "../../../../engine/core/base/uuid.ts";
import { errorName } from "../../../../engine/core/model/error_code.ts";
import { DATA_DIR, microtasks, simulatedDisk } from "../../../support/log_harness.ts";
import { until } from "../../../support/programs/until.ts";
import { ignoringCase } from "../../../support/simulated/disk_ignoring_case.ts";
import type { SimulatedDisk } from "../../../support/simulated/disk_simulated.ts";
import { append, createTopics, openStore, topic, valuesOf } from "../../../support/store_harness.ts";

const REFUSED = "INVALID_TOPIC_EXCEPTION";
const CONFLICT: unknown = expect.stringContaining("because the file system ignores case");

async function create(store: Store, ...names: string[]): Promise<string[]> {
  const requests = names.map((name) => topic(name));
  return (await store.createTopics(requests, { validateOnly: false })).map(({ errorCode }) => errorName(errorCode));
}

const remove = (store: Store, name: string) => deleteTopics(store, [{ name, topicId: ZERO_UUID }]);
const write = (store: Store, name: string) => append(store.partitions.find(name, 0)!, `of ${name}`);

/** The topic's values, or why it cannot be opened. */
function read(store: Store, name: string): unknown {
  const partition = store.partitions.find(name, 0);
  if (partition !== undefined) return valuesOf(partition);
  return store.partitions.failureOf(store.image.topic(name)!.id, 0)?.message;
}

/** A case-sensitive disk with both topics, and a record in each of `written`. */
async function diskWithBoth(...written: string[]): Promise<SimulatedDisk> {
  const disk = simulatedDisk();
  const store = await openStore({ disk });
  await createTopics(store, topic("Orders"), topic("orders"));
  for (const name of written) await write(store, name);
  await store.close();
  return disk;
}

test("a case-sensitive file system serves both", async () => {
  const store = await openStore({ disk: await diskWithBoth("Orders", "orders"), firstId: 100 });
  expect([read(store, "Orders"), read(store, "orders")]).toEqual([["of Orders"], ["of orders"]]);
  await store.close();
});

describe("a file system that ignores case", () => {
  test("refuses the second topic, however it is created", async () => {
    const store = await openStore({ disk: ignoringCase(simulatedDisk()) });
    expect(await create(store, "Orders", "orders", "other")).toEqual(["NONE", REFUSED, "NONE"]);
    expect(await create(store, "ORDERS", "Orders")).toEqual([REFUSED, "TOPIC_ALREADY_EXISTS"]);
    expect(await Promise.all([create(store, "a"), create(store, "A")])).toEqual([["NONE"], [REFUSED]]);
    expect(await store.ensureTopic("orders")).toMatchObject({ errorMessage: CONFLICT });
    expect(await create(store, "__Cluster_Metadata", "__Consumer_Offsets")).toEqual([REFUSED, REFUSED]);
    expect(await create(store, "__consumer_offsets")).toEqual(["NONE"]);
    await store.close();
  });

  test("creates a deleted topic in another case only when the old directory is renamed", async () => {
    const disk = simulatedDisk();
    const store = await openStore({ disk: ignoringCase(disk) });
    await create(store, "Orders");
    await write(store, "Orders");
    const renames = Promise.withResolvers<void>();
    disk.whileWorking = (kind) => (kind === "name" ? renames.promise : null);
    disk.hasThreads = true;
    const removing = remove(store, "Orders");
    const creating = create(store, "orders");
    for (let turn = 0; turn < 20; turn++) await microtasks();
    expect([store.image.topic("Orders"), store.image.topic("orders")]).toEqual([undefined, undefined]);
    renames.resolve();
    await removing;
    expect(await creating).toEqual(["NONE"]);
    await write(store, "orders");
    expect(read(store, "orders")).toEqual(["of orders"]);
    await store.close();
  });

  test("serves only the owner of a directory, also after the other topic is deleted", async () => {
    const disk = await diskWithBoth("Orders");
    const store = await openStore({ disk: ignoringCase(disk), firstId: 100 });
    expect(read(store, "orders")).toEqual(CONFLICT);
    await remove(store, "orders");
    expect(read(store, "Orders")).toEqual(["of Orders"]);
    await store.close();
  });

  test("serves only the first of two topics that have no directory yet", async () => {
    const store = await openStore({ disk: ignoringCase(await diskWithBoth()), firstId: 100 });
    expect([read(store, "orders"), read(store, "Orders")]).toEqual([[], CONFLICT]);
    await store.close();
  });

  test("refuses to move a partition to the data directory that has the other topic's", async () => {
    const openOn = (disk: SimulatedDisk, firstId: number): Promise<Store> =>
      openStore({ disk, others: [{ dir: "/other", disk }], firstId });
    const disk = simulatedDisk();
    const first = await openOn(disk, 1);
    for (const name of ["Orders", "orders"]) {
      await create(first, name);
      await write(first, name);
    }
    await first.close();
    const store = await openOn(ignoringCase(disk), 100);
    const partition = store.partitions.find("Orders", 0)!;
    store.moves.request(partition, "/other");
    await until("the end of the move", () => [...store.moves.wanted()].length === 0);
    expect<unknown>([...store.moves.problems()].map(({ reason }) => reason)).toEqual([CONFLICT]);
    expect(directoryOf(partition)).toBe(DATA_DIR);
    expect([read(store, "Orders"), read(store, "orders")]).toEqual([["of Orders"], ["of orders"]]);
    await store.close();
  });

  test("opens neither topic after a copy merged their directories, and deletes no records", async () => {
    const disk = await diskWithBoth("Orders", "orders");
    disk.removeTree(`${DATA_DIR}/Orders-0`);
    disk.rename(`${DATA_DIR}/orders-0`, `${DATA_DIR}/Orders-0`);
    const store = await openStore({ disk: ignoringCase(disk), firstId: 100 });
    expect([read(store, "Orders"), read(store, "orders")]).toEqual([CONFLICT, CONFLICT]);
    await remove(store, "Orders");
    await store.close();
    expect(disk.list(DATA_DIR).filter((name) => name.endsWith("-stray"))).toHaveLength(1);
  });
});

test("a directory that has only dot files is formatted, and keeps them", async () => {
  const disk = simulatedDisk();
  const names = [".DS_Store", ".gitkeep"];
  for (const name of names) disk.install(`${DATA_DIR}/${name}`, new Uint8Array(1));
  await (await openStore({ disk })).close();
  expect(disk.list(DATA_DIR)).toEqual(expect.arrayContaining([...names, "meta.properties"]));
});
