/** Every kind of reader on a tiered topic whose store is a folder. */
import { afterEach, expect, test } from "bun:test";
import {
  existsSync,
  mkdirSync,
  readFileSync,
  readdirSync,
  renameSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { Client } from "../../../engine/cluster/client/client.ts";
import { formatDirectory } from "../../../engine/cluster/metadata/log/format.ts";
import { metadataRequest, metadataResponse } from "../../../engine/core/wire/api/03_metadata.ts";
import { openDatabase, openLog } from "../../../engine/embed/index.ts";
import { SystemClock } from "../../../engine/io/clock.ts";
import { SystemRandom } from "../../../engine/io/random.ts";
import { systemDisk } from "../../../engine/io/system/disk_system.ts";
import { command, newPaths } from "../../support/backup/world.ts";
import { millrace, printed } from "../../support/cli/harness.ts";
import { findGroup } from "../../support/group/wire_groups.ts";
import { CLUSTER_ID, eventually } from "../../support/node/nodes.ts";
import { SOON, TieredTopic, linesOf } from "../../support/objects/tiered_topic.ts";
import { startSite } from "../../support/ui/site.ts";
import { Millrace, problemsIn } from "../../support/programs/millrace.ts";
import { Program, freePort } from "../../support/programs/process.ts";
import { scrape } from "../../support/scrape.ts";
import { ACCEPT, ShareMemberClient } from "../../support/share/wire_shares.ts";

const path = newPaths();
const LINES = linesOf(0, 4000);
afterEach(() => Program.killAll());

async function offloaded(address: string): Promise<TieredTopic> {
  const topic = await new TieredTopic({ address }).create();
  await topic.produce(LINES);
  await topic.untilLocalFrom(2000);
  return topic;
}

test("the web UI and a share group read remote offsets", async () => {
  const few = ["offsets.topic", "share.coordinator.state.topic"].flatMap((name) => [
    "--set",
    `${name}.num.partitions=1`,
  ]);
  const { site } = await startSite(path(), ["--port", "0", "--page-port", "0", "--remote", path(), ...SOON, ...few]);
  await offloaded(site.broker);
  expect((await site.walk("t", { start: "oldest", text: "1234 " })).map(({ offset }) => offset)).toEqual([1234]);

  await printed([
    "configs",
    "-b",
    site.broker,
    "--entity-type",
    "groups",
    "--entity-name",
    "g",
    "--alter",
    "--add-config",
    "share.auto.offset.reset=earliest",
  ]);
  const port = Number(site.broker.split(":")[1]);
  const client = await Client.connect({ host: "127.0.0.1", port, clientId: "test" });
  const { topicId } = (
    await client.call({ request: metadataRequest, response: metadataResponse }, { topics: [{ name: "t" }] })
  ).topics[0]!;
  const member = new ShareMemberClient(client, "g", "m");
  await eventually(() => findGroup(client, "g").then(() => member.join("t")));
  const values: string[] = [];
  let last: number[] = [];
  await eventually(
    async () => {
      const [got] = await member.fetch(
        topicId,
        { 0: last.length === 0 ? [] : [[last[0]!, last.at(-1)!, ACCEPT]] },
        { maxWaitMs: 500 },
      );
      last = got?.offsets ?? [];
      return values.push(...(got?.values ?? []));
    },
    (count) => count >= LINES.length,
  );
  client.close();
  expect(values).toEqual(LINES);
});

test("an embedded log offloads its segments, and reads them by offset and by time after a restart", async () => {
  const dir = path();
  const root = path();
  const open = () =>
    openLog({
      dir,
      topic: "t",
      config: {
        "remote.storage.enable": true,
        "segment.bytes": 1 << 20,
        "local.retention.bytes": 1,
        "retention.ms": -1,
      },
      properties: {
        "remote.log.storage.system.enable": true,
        "rsm.config.storage.root": root,
        "remote.log.manager.task.interval.ms": 200,
      },
    });
  {
    await using log = await open();
    for (let at = 0; at < LINES.length; at += 100)
      await log.append(LINES.slice(at, at + 100).map((value) => ({ value, timestamp: at + 1 })));
    await eventually(
      async () => (await Array.fromAsync(new Bun.Glob("t-0/*.log").scan(dir))).length,
      (count) => count === 1,
    );
  }
  await using log = await open();
  expect<unknown>(await log.offsetForTimestamp(1150)).toBe(1200);
  expect(await Array.fromAsync(log.read(), ({ value }) => Buffer.from(value!).toString())).toEqual(LINES);
  await using reader = await openDatabase(dir, { readOnly: true });
  await expect(reader.topic("t")).rejects.toThrow("tiered storage");
});

test("a relative store folder stays where it was when the log was opened", async () => {
  const before = path();
  const after = path();
  const started = process.cwd();
  for (const folder of [before, after]) mkdirSync(folder, { recursive: true });
  try {
    process.chdir(before);
    await using log = await openLog({
      dir: path(),
      topic: "t",
      config: { "remote.storage.enable": true, "segment.bytes": 1 << 20 },
      properties: {
        "remote.log.storage.system.enable": true,
        "rsm.config.storage.root": "store",
        "remote.log.manager.task.interval.ms": 200,
      },
    });
    process.chdir(after);
    for (let at = 0; at < 2000; at += 100) await log.append(LINES.slice(at, at + 100).map((value) => ({ value })));
    const used = async () => [before, after].filter((folder) => existsSync(`${folder}/store`));
    expect(await eventually(used, (folders) => folders.length > 0)).toEqual([before]);
  } finally {
    process.chdir(started);
  }
});

test("a store that is away shows in the metrics and in /health until it is back", async () => {
  const remote = path();
  const port = freePort();
  const broker = await Millrace.start({
    dataDir: path(),
    args: ["--remote", remote, "--health-port", String(port), ...SOON],
  });
  const topic = await offloaded(broker.address);
  const health = async () => (await fetch(`http://127.0.0.1:${port}/health`)).text();
  const lag = async () => (await scrape(port)).get('millrace_remote_copy_lag_bytes{topic="t"}')!;
  renameSync(remote, `${remote}.away`);
  writeFileSync(remote, "no folder");
  await topic.produce(linesOf(4000, 3000));
  await eventually(health, (text) => text.includes("remote_copy_failed"));
  expect(await lag()).toBeGreaterThan(2e6);
  expect(await topic.offset("earliest-local")).toBeLessThanOrEqual(4000);
  rmSync(remote);
  renameSync(`${remote}.away`, remote);
  await eventually(health, (text) => !text.includes("remote_"));
  await eventually(lag, (bytes) => bytes === 0);
  expect(await topic.consume()).toEqual(linesOf(0, 7000));
});

test("a backup holds the local part, and the restored node reads the rest from the store", async () => {
  const args = ["--remote", path(), ...SOON];
  const backups = path();
  const restored = path();
  const broker = await Millrace.start({ dataDir: path(), args });
  await offloaded(broker.address);
  expect(JSON.parse(await command("backup", broker.dataDir, backups, "--json")).addedBytes).toBeLessThan(2.5e6);
  await broker.kill();
  await command("restore", backups, restored);
  expect(await problemsIn(restored)).toBe("");
  const topic = new TieredTopic(await Millrace.start({ dataDir: restored, args: [...args, "--take-over"] }));
  await topic.produce(linesOf(4000, 3000));
  await topic.untilLocalFrom(5000);
  expect(await topic.consume()).toEqual(linesOf(0, 7000));
});

test("backup --verify says when the store lacks a segment that the backup needs", async () => {
  const remote = path();
  const backups = path();
  const broker = await Millrace.start({ dataDir: path(), args: ["--remote", remote, ...SOON] });
  await offloaded(broker.address);
  await command("backup", broker.dataDir, backups);
  expect(JSON.parse(await command("backup", "--verify", backups, "--json"))).toMatchObject({ state: "sound" });
  truncateSync(
    `${remote}/${readdirSync(remote, { recursive: true, encoding: "utf8" }).find((name) => /0{20}-.*log$/.test(name))}`,
    100,
  );
  expect(await millrace(["backup", "--verify", backups])).toMatchObject({
    code: 1,
    out: expect.stringMatching(/backup 1 needs offsets 0 to \d+ of t-0/),
  });
});

test("a backup says what only the store has, and spares an older one while the store lacks that", async () => {
  const remote = path();
  const backups = path();
  const broker = await Millrace.start({ dataDir: path(), args: ["--remote", remote, ...SOON] });
  const topic = await new TieredTopic(broker).create();
  await topic.produce(LINES.slice(0, 10));
  await command("backup", broker.dataDir, backups);
  await topic.produce(LINES);
  await topic.untilLocalFrom(2000);
  await broker.kill();
  const backUp = async () => await command("backup", broker.dataDir, backups, "--keep", 1);
  renameSync(remote, `${remote}.away`);
  expect(await backUp()).toMatch(
    /lacks offsets 0 to \d+ of t-0, which are only in the tiered store[^]*lacks data of backup 1:/,
  );
  rmSync(remote, { recursive: true, force: true });
  renameSync(`${remote}.away`, remote);
  expect(await backUp()).toContain("removed backup 1, 2");
});

test("--adopt keeps a topic tiered, with a last partition that only the store has", async () => {
  const dataDir = path();
  const args = ["--remote", path(), ...SOON];
  const broker = await Millrace.start({ dataDir, args });
  await offloaded(broker.address);
  await printed(["topics", "-b", broker.address, "--topic", "t", "--alter", "--partitions", "2"]);
  await millrace(["produce", "-b", broker.address, "--topic", "t", "--partition", "1"], linesOf(4000, 2000).join("\n"));
  await eventually(
    async () => existsSync(`${dataDir}/t-1/${"0".repeat(20)}.log`),
    (isLocal) => !isLocal,
  );
  await broker.kill();
  for (const lost of ["__cluster_metadata-0", "t-1"]) rmSync(`${dataDir}/${lost}`, { recursive: true });
  const found = await new TieredTopic(await Millrace.start({ dataDir, args: [...args, "--adopt"] })).consume();
  expect(new Set(linesOf(0, 4001)).difference(new Set(found)).size).toBe(0);
});

test("recover-topics brings a topic back on an empty node, first read-only and then as its owner", async () => {
  const remote = ["--remote", path()];
  const start = () => Millrace.start({ dataDir: path(), args: [...remote, ...SOON] });
  const lost = await start();
  const original = await offloaded(lost.address);
  const broker = await start();
  const recover = async (...more: string[]) =>
    JSON.parse(await printed(["recover-topics", "-b", broker.address, ...remote, "--json", ...more]));
  expect(await recover()).toMatchObject({ topic: "t", partitions: 1, hasConfigs: true, state: "recovered read-only" });
  const topic = new TieredTopic(broker);
  await original.produce(linesOf(4000, 3000));
  await original.untilLocalFrom(5000);
  await lost.kill();
  await expect(recover("--take-over")).rejects.toThrow("exit 1");
  await topic.delete();
  await recover();
  const { length } = await topic.consume();
  expect(length).toBeGreaterThanOrEqual(5000);
  expect([(await recover("--take-over")).state, (await recover("--take-over")).state]).toEqual(["recovered", "exists"]);
  await topic.produce(linesOf(length, 3000));
  await topic.untilLocalFrom(length + 1000);
  expect(await topic.consume()).toEqual(linesOf(0, length + 3000));
});

test("only the cluster that was given --take-over becomes the owner, although another has its ID", async () => {
  const store = path();
  const remote = ["--remote", store];
  const start = async () => {
    const dataDir = path();
    const machine = { disk: systemDisk({ readOnly: false }), clock: new SystemClock(), random: new SystemRandom() };
    mkdirSync(dataDir, { recursive: true });
    formatDirectory({ ...machine, dir: dataDir, nodeId: 1, clusterId: CLUSTER_ID });
    return { dataDir, broker: await Millrace.start({ dataDir, args: [...remote, ...SOON] }) };
  };
  const recover = ({ broker }: { broker: Millrace }, ...more: string[]) =>
    millrace(["recover-topics", "-b", broker.address, ...remote, ...more]);
  const storeIdIn = (file: string) => (JSON.parse(readFileSync(file, "utf8")) as { storeId: string | null }).storeId;
  const lost = await start();
  await offloaded(lost.broker.address);
  await lost.broker.kill();
  const note = `${store}/millrace/topics/${readdirSync(`${store}/millrace/topics`)[0]}`;
  const drill = await start();
  const heir = await start();
  expect((await recover(drill)).out).toContain("recovered read-only");
  expect((await recover(heir)).out).toContain("recovered read-only");

  // An earlier release named the heir by its cluster ID.
  const earlier = { ...JSON.parse(readFileSync(note, "utf8")), storeId: null, heir: CLUSTER_ID, recoveries: 1 };
  writeFileSync(note, JSON.stringify(earlier));

  expect((await recover(heir, "--take-over")).out).toEndWith(": recovered\n");
  expect(storeIdIn(note)).toBe(storeIdIn(`${heir.dataDir}/millrace.remote`)!);
  expect(await recover(drill, "--take-over")).toMatchObject({
    code: 1,
    out: expect.stringContaining("another cluster"),
  });
  const topic = new TieredTopic(heir.broker);
  const { length } = await topic.consume();
  await new TieredTopic(drill.broker).delete();
  await topic.produce(linesOf(length, 3000));
  await topic.untilLocalFrom(length + 1000);
  expect(await topic.consume()).toEqual(linesOf(0, length + 3000));
});
