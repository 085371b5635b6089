/** The commands that take a data directory cover all brokers of a machine. */
import { afterEach, expect, spyOn, test } from "bun:test";
import {
  cpSync,
  existsSync,
  mkdirSync,
  readFileSync,
  readdirSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { withBackups } from "../../../engine/cli/backup/backup_tools.ts";
import { checkDatabase, openDatabase, recoverDatabase } from "../../../engine/embed/index.ts";
import type { DiskLock } from "../../../engine/io/disk.ts";
import { systemDisk } from "../../../engine/io/system/disk_system.ts";
import { furtherSlots } from "../../../engine/storage/directory/machine_directory.ts";
import { LiveNode } from "../../../engine/tools/backup/live_node.ts";
import { restore } from "../../../engine/tools/backup/restore.ts";
import { planRestore } from "../../../engine/tools/backup/restore_plan.ts";
import { takeBackup } from "../../../engine/tools/backup/take_backup.ts";
import { SILENT, command, moment, newPaths, refusal, restored } from "../../support/backup/world.ts";
import { millrace } from "../../support/cli/harness.ts";
import { TIMEOUT_MS } from "../../support/node/machines.ts";
import type { Machine } from "../../support/node/machines.ts";
import { eventually } from "../../support/node/nodes.ts";
import { brokerFlags, services } from "../../support/node/services.ts";
import { Program } from "../../support/programs/process.ts";
import { adminAt, producerAt } from "../../support/testing/clients.ts";

const machine = services();
const path = newPaths();
const NEWEST = { backup: null, timeMs: null, offsets: new Map(), isStandalone: false };
afterEach(() => Program.killAll());

const slotsIn = (dir: string): number[] => furtherSlots(systemDisk({ readOnly: true }), dir);
const slotDir = (dir: string, slot: number): string => `${dir}/millrace.brokers/${slot}`;

async function stop({ program }: Machine): Promise<void> {
  await program!.stop();
}

async function produce(node: Machine, value: string): Promise<void> {
  await using producer = await producerAt([node.address], { idempotent: true });
  await producer.send({
    topic: "t",
    messages: [0, 1, 2].map((partition) => ({ partition, value: value + partition })),
  });
}

async function valuesOf(node: Machine, topic = "t", ...flags: string[]): Promise<string[]> {
  const out = await node.says(["consume --from-beginning --exit-at-end --topic", topic, ...flags].join(" "));
  return out.split("\n").filter(Boolean).sort();
}

/** Partition n of the topic `t` is on broker n + 1, and has the record `an`. */
async function threeBrokers(): Promise<Machine> {
  const node = machine();
  await node.start(...brokerFlags(3));
  await eventually(
    async () => existsSync(`${node.dir}/millrace.brokers/spread-pending`),
    (isPending) => !isPending,
  );
  await node.says("topics --create --topic t --replica-assignment 1,2,3");
  await produce(node, "a");
  return node;
}

/** Starts the restored machine as the command says. */
async function serveRestored(backups: string, ...flags: (string | number)[]): Promise<Machine> {
  const node = machine();
  const count = /Start the machine with --brokers (\d+)/.exec(await command("restore", backups, node.dir, ...flags));
  await command("check", "--strict", node.dir);
  await node.start(...brokerFlags(Number(count?.[1] ?? 1)), "--controller-port", String(node.port + 1));
  return node;
}

let stopped: Promise<{ dir: string; backups: string; timeMs: number }> | undefined;

/** A copy of a stopped machine's directory, and its backup. The records `bn` came after `timeMs`. */
async function stoppedMachine(): Promise<{ dir: string; backups: string; timeMs: number }> {
  stopped ??= (async () => {
    const node = await threeBrokers();
    const backups = path();
    const timeMs = await moment();
    await produce(node, "b");
    await stop(node);
    await command("backup", node.dir, backups);
    return { dir: node.dir, backups, timeMs };
  })();
  const made = await stopped;
  const dir = path();
  cpSync(made.dir, dir, { recursive: true });
  return { ...made, dir };
}

test(
  "a backup under transactions restores to a machine that serves them whole",
  async () => {
    const node = await threeBrokers();
    const backups = path();
    await node.says("topics --create --topic ledger --replica-assignment 1:2,2:3,3:1");
    await using undecided = await producerAt([node.address], { transactionalId: "undecided" });
    await (await undecided.transaction()).send({ topic: "ledger", messages: [{ partition: 1, value: "open" }] });
    let committed = 0;
    let isOver = false;
    await using producer = await producerAt([node.address], { transactionalId: "writer" });
    const writing = (async () => {
      for (; !isOver; committed++) {
        const transaction = await producer.transaction();
        const messages = [0, 1, 2].map((partition) => ({ partition, value: String(committed) }));
        await transaction.send({ topic: "ledger", messages });
        const topics = [{ topic: "t", partitions: [{ partition: 0, offset: "1" }] }];
        await transaction.sendOffsets({ consumerGroupId: "readers", topics });
        await transaction.commit();
      }
    })();
    const before = await eventually(
      async () => committed,
      (count) => count > 5,
    );
    const made = JSON.parse(await command("backup", node.dir, backups, "--json")) as { brokers: { nodeId: number }[] };
    isOver = true;
    await writing;
    await stop(node);
    expect(made.brokers.map(({ nodeId }) => nodeId)).toEqual([1, 2, 3]);

    const copy = await serveRestored(backups);
    await copy.untilWell();
    await copy.says("cluster compare");
    const values = await valuesOf(copy, "ledger", "--isolation-level read_committed");
    const count = Math.max(before, new Set(values).size);
    expect(values).toEqual(Array.from({ length: 3 * count }, (_, at) => String(at % count)).sort());
    await using admin = await adminAt([copy.address]);
    expect((await admin.fetchOffsets({ groupId: "readers", topics: ["t"] }))[0]!.partitions).toContainEqual(
      expect.objectContaining({ partition: 0, offset: "1" }),
    );
    // A transaction that the restore had left open would hide these.
    await using next = await producerAt([copy.address], { idempotent: true });
    await next.send({ topic: "ledger", messages: [0, 1, 2].map((partition) => ({ partition, value: "next" })) });
    expect(await valuesOf(copy, "ledger", "--isolation-level read_committed")).toEqual([
      ...values,
      "next",
      "next",
      "next",
    ]);
  },
  TIMEOUT_MS,
);

test(
  "a replica that moves to a broker that the pass has left behind is in the backup",
  async () => {
    const node = await threeBrokers();
    const backups = path();
    const file = path();
    writeFileSync(file, JSON.stringify({ version: 1, partitions: [{ topic: "t", partition: 2, replicas: [1] }] }));
    const move = async (): Promise<void> => {
      await node.says(`reassign --execute --reassignment-json-file ${file}`);
      await eventually(
        async () => existsSync(`${slotDir(node.dir, 3)}/t-2`),
        (isThere) => !isThere,
      );
    };
    await withBackups(backups, "write", SILENT, (tools) => {
      // The record is new to the second pass, and is stored between the first broker's logs and the third's.
      const { repository } = tools;
      const put = repository.put.bind(repository);
      let step = 0;
      repository.put = async (bytes) => {
        if (step === 0 && Buffer.from(bytes).includes("a2")) await (step++, produce(node, "later"));
        if (step === 1 && Buffer.from(bytes).includes("later1")) await (step++, move());
        return put(bytes);
      };
      const source = new LiveNode(systemDisk({ readOnly: true }), [node.dir]);
      return takeBackup(tools, source, { isFull: false, keep: 1 }).then(() => expect(step).toBe(2));
    });
    await stop(node);
    expect(await valuesOf(await serveRestored(backups))).toEqual(["a0", "a1", "a2", "later0", "later1", "later2"]);
  },
  TIMEOUT_MS,
);

test(
  "one target takes the backups of one, three and one brokers, and each restores its own",
  async () => {
    const node = machine();
    const backups = path();
    await node.start();
    await node.says("topics --create --topic t --partitions 3");
    const outputs: string[] = [];
    for (const [value, count] of [
      ["a", 1],
      ["b", 3],
      ["c", 1],
    ] as const) {
      await stop(node);
      await node.start(...brokerFlags(count));
      const isSettled = async () =>
        slotsIn(node.dir).length === count - 1 && !existsSync(`${node.dir}/millrace.brokers/spread-pending`);
      await eventually(isSettled, Boolean);
      await produce(node, value);
      outputs.push(await command("backup", node.dir, backups, "--keep", 3));
    }
    expect(outputs.map((text) => text.trim().split("\n").length)).toEqual([1, 4, 1]);
    expect(await command("backup", node.dir, backups, "--keep", 3)).toMatch(/removed backup 1\n$/);
    expect(await command("backup", "--verify", backups)).toMatch(/^2 +\S+ +3 +3 .* sound\n3 +\S+ +1 +3 .* sound$/m);
    await stop(node);
    const three = await serveRestored(backups, "--backup", 2);
    expect([slotsIn(three.dir), (await valuesOf(three)).join("")]).toEqual([[2, 3], "a0a1a2b0b1b2"]);
    const one = await serveRestored(backups);
    expect([existsSync(`${one.dir}/millrace.brokers`), (await valuesOf(one)).length]).toEqual([false, 9]);
  },
  TIMEOUT_MS,
);

test(
  "a machine that is restored rejoins its cluster",
  async () => {
    const first = machine();
    const second = machine();
    const backups = path();
    await first.start();
    await second.start(...first.join, ...brokerFlags(2));
    await first.says("topics --create --topic t --replica-assignment 1:2,3:1,2:3");
    await produce(first, "a");
    await command("backup", second.dir, backups);
    await stop(second);
    rmSync(second.dir, { recursive: true });
    await command("restore", backups, second.dir);
    await second.start(...first.join, ...brokerFlags(2));
    await produce(first, "b");
    expect((await valuesOf(first)).join("")).toBe("a0a1a2b0b1b2");
  },
  TIMEOUT_MS,
);

test(
  "a machine's properties file names the directories of all its brokers",
  async () => {
    const old = machine();
    const fresh = machine();
    const backups = path();
    const propertiesOf = ({ dir }: Machine): string[] => [`log.dirs=${dir}/a,${dir}/b`, `metadata.log.dir=${dir}/meta`];
    const start = (node: Machine) =>
      node.start(...brokerFlags(2), ...propertiesOf(node).flatMap((each) => ["--set", each]));
    const fileOf = (node: Machine): string => {
      writeFileSync(`${node.dir}.properties`, propertiesOf(node).join("\n"));
      return `${node.dir}.properties`;
    };
    await start(old);
    await old.says("topics --create --topic t --replica-assignment 1,2,2");
    await produce(old, "a");
    await command("backup", "--config", fileOf(old), backups);
    await stop(old);
    await command("restore", backups, "--config", fileOf(fresh));
    expect((await command("check", "--strict", "--config", fileOf(fresh))).match(/no problems/g)).toHaveLength(6);
    await start(fresh);
    expect(await valuesOf(fresh)).toEqual(["a0", "a1", "a2"]);
  },
  TIMEOUT_MS,
);

test(
  "a machine that was restored from a stopped one continues in the same target",
  async () => {
    const backups = path();
    cpSync((await stoppedMachine()).backups, backups, { recursive: true });
    const node = await serveRestored(backups);
    await produce(node, "c");
    expect((await valuesOf(node)).join("")).toBe("a0a1a2b0b1b2c0c1c2");
    expect(await command("backup", node.dir, backups, "--keep", 1)).toContain("removed backup 1");
  },
  TIMEOUT_MS,
);

test(
  "a machine goes back in time as one node",
  async () => {
    const { backups, timeMs } = await stoppedMachine();
    const time = ["--to-time", new Date(timeMs).toISOString()];
    expect(await refusal(command("restore", backups, path(), ...time))).toContain("as one node: add --standalone");
    await using node = await restored(backups, path(), ...time, "--standalone");
    expect(node.values("t")).toEqual(["a0", "a1", "a2"]);
  },
  TIMEOUT_MS,
);

test(
  "an interrupted restore does not start, and the next leaves none of its brokers",
  async () => {
    const { backups } = await stoppedMachine();
    const node = machine();
    await withBackups(backups, "read", SILENT, async (tools) => {
      // Two brokers are complete, and only the marker of the first is left to remove.
      const disk = systemDisk({ readOnly: false });
      const removeTree = disk.removeTree.bind(disk);
      const lock = spyOn(disk, "lock");
      disk.removeTree = (name) => {
        if (name === `${node.dir}/millrace.restoring`) throw new Error("killed");
        removeTree(name);
      };
      expect(await refusal(restore(tools, await planRestore(tools, NEWEST), [{ dir: node.dir, disk }]))).toBe("killed");
      for (const { value } of lock.mock.results) (value as DiskLock).release();
    });
    expect(slotsIn(node.dir)).toEqual([2, 3]);
    expect(await node.refusal(...brokerFlags(3))).toContain("is only partly restored");
    await command("restore", backups, node.dir, "--standalone");
    expect(existsSync(`${node.dir}/millrace.brokers`)).toBe(false);
  },
  TIMEOUT_MS,
);

test(
  "a restore fills a broker's linked directory only if that is empty",
  async () => {
    const { backups } = await stoppedMachine();
    const dir = path();
    const disk = path();
    for (const each of [disk, `${dir}/millrace.brokers`]) mkdirSync(each, { recursive: true });
    symlinkSync(disk, slotDir(dir, 2));
    writeFileSync(`${disk}/precious`, "");
    expect(await refusal(command("restore", backups, dir))).toContain(`${slotDir(dir, 2)} is not empty`);
    rmSync(`${disk}/precious`);
    await command("restore", backups, dir);
    expect(readdirSync(disk)).toContain("t-1");
  },
  TIMEOUT_MS,
);

test(
  "check and recover find and repair damage on a further broker",
  async () => {
    const { dir } = await stoppedMachine();
    const lines = [dir, slotDir(dir, 2), slotDir(dir, 3)].map((each) => `${each}: no problems\n`);
    expect(await command("check", "--strict", dir, slotDir(dir, 2))).toBe(lines.join(""));
    const segment = `${slotDir(dir, 3)}/t-2/00000000000000000000.log`;
    writeFileSync(segment, readFileSync(segment, "latin1").replace("a2", "XX"), "latin1");
    expect(await refusal(command("check", dir, "--json"))).toContain(`"path":"${segment}"`);
    expect(await command("recover", dir, "--accept-loss", "--partition", "t-2")).toContain("lost: offsets 0 to 0");
    expect(await command("check", dir)).toContain(`${slotDir(dir, 3)}: no problems`);
  },
  TIMEOUT_MS,
);

test(
  "a broker whose disk is not mounted is missed",
  async () => {
    const { dir } = await stoppedMachine();
    renameSync(slotDir(dir, 2), path());
    mkdirSync(slotDir(dir, 2));
    for (const refused of [command("check", dir), command("recover", dir), command("backup", dir, path())].map(
      refusal,
    )) {
      expect(await refused).toContain("node 2 of this machine has replicas, but no directory");
    }
  },
  TIMEOUT_MS,
);

test(
  "--keep spares the backup of a further broker whose records were lost and written over",
  async () => {
    const node = await threeBrokers();
    const backups = path();
    await command("backup", node.dir, backups);
    await stop(node);
    // The partition begins anew, as after a lost disk, and then moves to the first broker.
    const folder = `${slotDir(node.dir, 3)}/t-2`;
    const segment = `${folder}/00000000000000000000.log`;
    writeFileSync(segment, readFileSync(segment, "latin1").replace("a2", "XX"), "latin1");
    await command("recover", node.dir, "--accept-loss");
    await node.start(...brokerFlags(1));
    await eventually(
      async () => slotsIn(node.dir),
      ({ length }) => length === 0,
    );
    await produce(node, "b");
    expect(await command("backup", node.dir, backups, "--keep", 1)).toContain("this node lacks data of backup 1");
  },
  TIMEOUT_MS,
);

test(
  "the library refuses a machine's directory",
  async () => {
    const { dir } = await stoppedMachine();
    const calls = [
      () => openDatabase(dir),
      () => openDatabase(dir, { readOnly: true }),
      () => checkDatabase(dir),
      () => recoverDatabase(dir),
    ];
    for (const call of calls)
      expect(await refusal(Promise.try<unknown, []>(call))).toContain("has the data of 3 brokers");
  },
  TIMEOUT_MS,
);

test(
  "format does not found a new cluster around the brokers of an old one",
  async () => {
    const { dir } = await stoppedMachine();
    const fresh = path();
    const config = path();
    mkdirSync(fresh);
    renameSync(`${dir}/millrace.brokers`, `${fresh}/millrace.brokers`);
    writeFileSync(config, `log.dirs=${fresh}\n`);
    expect((await millrace(["format", "--config", config])).error).toContain("has a broker of cluster");
  },
  TIMEOUT_MS,
);
