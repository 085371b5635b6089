/** A single node grows into a cluster, whose nodes are then replaced and removed. The tests must run in order. */
import { expect, test } from "bun:test";
import { cpSync, existsSync, rmSync } from "node:fs";
import { metaOf } from "../../../engine/tools/shell/node_directory.ts";
import { TIMEOUT_MS, killAll, machines } from "../../support/node/machines.ts";
import type { Machine } from "../../support/node/machines.ts";
import { Writer } from "../../support/node/writer.ts";

const machine = machines();
const a = machine();
const b = machine();
const c = machine();
const d = machine();
const TWO_DISKS = ["--set", `log.dirs=${c.dir},${c.dir}-2`];
const ALL = "consume --topic orders --from-beginning --exit-at-end";
const idOf = ({ dir }: Machine) => metaOf(dir)!.nodeId!;

test(
  "a start that is refused changes neither node",
  async () => {
    await a.start();
    await a.says("produce --topic orders", "one\ntwo\n");
    expect(await a.says("consume --topic orders --group g --from-beginning --max-messages 2")).toBe("one\ntwo\n");
    expect(await b.refusal("--join", "nowhere")).toContain("1: millrace: --join nowhere: write it as HOST:PORT");
    expect(await b.refusal(...a.join, "--set", "process.roles=broker,controller")).toContain(
      "process.roles is set: leave out --join",
    );
    expect(await b.refusal(...a.join, "--set", `log.dirs=${a.dir}`)).toContain("is in use by another process");
    cpSync(`${a.dir}/meta.properties`, `${a.dir}-copy/meta.properties`);
    expect(await b.refusal(...a.join, "--set", `log.dirs=${a.dir}-copy`)).toContain("is of node 1, which runs");
    expect(await b.refusal(...a.join, "--set", "node.id=1")).toContain("has a node 1 already");
    expect(await b.refusal(...a.join, "--replace", "1")).toContain("that node is in service");
    expect([b.dir, `${a.dir}/cluster.properties`].filter(existsSync)).toEqual([]);
  },
  TIMEOUT_MS,
);

test(
  "two nodes join at one time, while the first goes on taking records",
  async () => {
    await a.says("topics --create --topic load");
    const writer = new Writer([a.port], "load", 0);
    await writer.goesOn();
    await Promise.all([b.start(...a.join), c.start(...a.join, ...TWO_DISKS)]);
    await writer.goesOn();
    await writer.stop();
    expect(await writer.lost()).toEqual([]);
    expect([idOf(b), idOf(c)].toSorted()).toEqual([2, 3]);
    expect(await d.refusal("--join", `127.0.0.1:${a.port + 1}`)).toContain("is the port of a controller");
    for (const topic of ["orders", "load"]) await c.says(`topics --alter --topic ${topic} --replication-factor 3`);
    expect((await b.untilWell()).match(/ (active|standby) /g)).toHaveLength(3);
    await b.until("topics --describe --topic __consumer_offsets", /min\.insync\.replicas=2/);
  },
  TIMEOUT_MS,
);

test(
  "features are told, changed and refused by any broker",
  async () => {
    await b.until("features describe", /^kraft\.version +1 /m);
    expect(await b.says("features downgrade --feature share.version=0")).toBe("share.version was downgraded to 0.\n");
    await b.says("features upgrade --feature share.version=1 --dry-run");
    await c.until("features describe", /^share\.version +0 /m);
    expect((await b.run("features downgrade --feature kraft.version=0")).error).toContain("never goes back");
    expect((await b.run("features downgrade --feature metadata.version=21")).error).toContain("might lose");
  },
  TIMEOUT_MS,
);

test(
  "the first may die, and all come back with their old commands, or without --join",
  async () => {
    await b.untilVoters(1, 2, 3);
    await killAll(a);
    await b.until("cluster", /^1 .* not there/m);
    await b.says("produce --topic orders", "three\n");
    expect(await b.says("consume --topic orders --group g --max-messages 1")).toBe("three\n");
    await killAll(b, c);
    await Promise.all([a.start(), b.start(...a.join), c.start(...TWO_DISKS)]);
    await a.untilWell();
  },
  TIMEOUT_MS,
);

test(
  "the first node copies a lost metadata log from the others, and does not adopt its folders alone",
  async () => {
    await killAll(a);
    rmSync(`${a.dir}/__cluster_metadata-0`, { recursive: true });
    expect(await a.refusal("--adopt")).toContain("in a cluster only the controllers create topics");
    await a.start();
    await a.untilVoters(1, 2, 3);
    await a.untilWell();
  },
  TIMEOUT_MS,
);

test(
  "an empty directory replaces a lost disk, and gets its vote",
  async () => {
    await a.loseDisk();
    expect(await b.until("cluster", /^1 .* not there/m)).toContain("millrace cluster remove 1");
    expect(await a.refusal(...b.join)).toContain("if its disk is lost, add --replace 1");
    await a.start(...b.join, "--replace", "1");
    const { voters } = await b.untilVoters(1, 2, 3);
    expect(voters.map(({ directoryId }) => directoryId)).toContain(metaOf(a.dir)!.directoryId!);
    await b.untilWell();
  },
  TIMEOUT_MS,
);

test(
  "the active controller is removed, and a fourth node has its replicas and its vote",
  async () => {
    expect((await a.run("cluster remove 3")).error).toContain("let another node join first, or add --fewer-replicas");
    await d.start(...a.join);
    const { leaderId } = await d.untilVoters(1, 2, 3);
    const leaving = [a, b, c].find((each) => idOf(each) === leaderId)!;
    expect(await leaving.says(`cluster remove ${leaderId}`)).toBe(
      `removed node ${leaderId}; partitions that were moved: 5\n`,
    );
    expect(await leaving.program!.exited).toBe(0);
    await d.untilVoters(...[1, 2, 3, 4].filter((id) => id !== leaderId));
    expect(await d.untilWell()).toMatch(/^4 .* 5 of 5$/m);
  },
  TIMEOUT_MS,
);

test(
  "the others leave, one dead and one alive, and the last has all records",
  async () => {
    const [dead, alive] = [a, b, c].filter(({ program }) => !program!.hasExited) as [Machine, Machine];
    await killAll(dead);
    await d.until("cluster", /not there/);
    await d.says(`cluster remove ${idOf(alive)} ${idOf(dead)} --fewer-replicas`);
    expect(await alive.program!.exited).toBe(0);
    expect(await d.says(ALL)).toBe("one\ntwo\nthree\n");
  },
  TIMEOUT_MS,
);
