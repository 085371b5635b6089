/** Znodes in `millrace serve` while the cluster grows, loses disks and shrinks. The tests must run in order. */
import { expect, test } from "bun:test";
import { existsSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { metaOf } from "../../../engine/tools/shell/node_directory.ts";
import { Op, ZkError } from "../../../engine/zookeeper/wire/protocol.ts";
import { millrace } from "../../support/cli/harness.ts";
import { TIMEOUT_MS, killAll, machines } from "../../support/node/machines.ts";
import type { Machine } from "../../support/node/machines.ts";
import { eventually } from "../../support/node/nodes.ts";
import { problemsIn } from "../../support/programs/millrace.ts";
import { freePort } from "../../support/programs/process.ts";
import { ZooClient, fourLetters } from "../../support/zookeeper/client.ts";

const EPHEMERAL = 1;
const machine = machines();
const a = machine();
const b = machine();
const c = machine();
const d = machine();
const ports = new Map([a, b, c, d].map((each) => [each, freePort()]));
const folderOf = ({ dir }: Machine) => `${dir}/__cluster_metadata-1`;
const start = (node: Machine, ...flags: string[]) => node.start("--zookeeper-port", String(ports.get(node)), ...flags);

/** Resolves when these nodes serve as `modes`, in any order, in a quorum of size `voters`. */
async function untilRoles(nodes: Machine[], modes: string[], voters: number): Promise<void> {
  const roleOf = async (node: Machine) =>
    /zk_server_state\t(\w+).*zk_quorum_size\t(\d+)/s
      .exec(await fourLetters(ports.get(node)!, "mntr"))
      ?.slice(1)
      .join(" ");
  const wanted = modes.map((mode) => `${mode} ${voters}`).toSorted();
  await eventually(
    () => Promise.all(nodes.map(roleOf)),
    (roles) => Bun.deepEquals(roles.toSorted(), wanted),
  );
}

const THREE = ["leader", "follower", "follower"];
const connect = (node: Machine, options = {}) => ZooClient.connect(ports.get(node)!, options);
let first: ZooClient;

test(
  "znodes are refused at their share of state.memory.bytes, until some are deleted or shrink",
  async () => {
    const node = machine();
    const port = freePort();
    writeFileSync(`${node.dir}.properties`, "state.memory.bytes=1048576\n");
    await node.start("--zookeeper-port", String(port), "--config", `${node.dir}.properties`);
    await eventually(
      () => fourLetters(port, "mntr"),
      (text) => text.includes("zk_server_state"),
    );
    const client = await ZooClient.connect(port, {});
    const large = new Uint8Array(50_000);
    const errorOf = async (reply: Promise<{ error: number }>): Promise<number> => (await reply).error;
    const errors: number[] = [];
    for (const path of ["/a", "/b", "/c", "/a"]) errors.push(await errorOf(client.create(path, large)));
    expect(errors).toEqual([ZkError.OK, ZkError.OK, ZkError.QUOTA_EXCEEDED, ZkError.NODE_EXISTS]);
    expect(await errorOf(client.set("/a", new Uint8Array(100_000)))).toBe(ZkError.QUOTA_EXCEEDED);
    expect([await errorOf(client.set("/a", "")), await errorOf(client.create("/c", large))]).toEqual([0, 0]);

    // Sessions have their own limit: an eighth of the 128 KiB, at 512 bytes each.
    const others = [];
    while (others.length < 31) others.push(await ZooClient.connect(port, {}));
    await expect(ZooClient.connect(port, {})).rejects.toThrow();
    await node.program!.waitFor(/a new ZooKeeper session is refused.*sessionsMax=32/, TIMEOUT_MS);
    await others.pop()!.call(Op.CLOSE_SESSION);
    for (const each of [client, await ZooClient.connect(port, {}), ...others]) each.drop();
    expect(await node.program!.stop()).toBe(0);
  },
  TIMEOUT_MS,
);

test(
  "without the flag no folder is made, and a start that is refused leaves none",
  async () => {
    await a.start();
    expect(await b.refusal("--zookeeper-port", String(a.port))).toContain("is in use: choose another --zookeeper-port");
    writeFileSync(`${b.dir}.cfg`, "dataDir=/tmp\nclientPort=0\n");
    expect(await b.refusal("--zookeeper-config", `${b.dir}.cfg`)).toContain("dataDir has no meaning inside `serve`");
    expect(await a.program!.stop()).toBe(0);
    expect([folderOf(a), b.dir].filter(existsSync)).toEqual([]);
  },
  TIMEOUT_MS,
);

test(
  "a single node serves them, shows them in its metrics, and keeps them while the flag is off",
  async () => {
    const healthPort = freePort();
    await start(a, "--health-port", String(healthPort));
    first = await connect(a);
    await first.create("/kept", "since it was alone");
    await first.create("/held", "", EPHEMERAL);
    expect(await (await fetch(`http://127.0.0.1:${healthPort}/metrics`)).text()).toContain("\nephemerals_count 1\n");
    expect(await (await fetch(`http://127.0.0.1:${healthPort}/health`)).json()).toMatchObject({
      zookeeper: { mode: "standalone" },
    });
    await killAll(a);
    await a.start();
    expect(await a.program!.stop()).toBe(0);
    await start(a);
    expect(await (await connect(a)).text("/kept")).toBe("since it was alone");
  },
  TIMEOUT_MS,
);

test(
  "nodes that join follow the same tree, and three of them vote",
  async () => {
    await start(b, ...a.join);
    await untilRoles([a, b], ["standalone", "observer"], 1);
    expect((await (await connect(b, { session: first.session })).create("/through-b")).error).toBe(0);
    await start(c, ...a.join);
    await untilRoles([a, b, c], THREE, 3);
    await a.untilVoters(1, 2, 3);
    await killAll(a);
    await untilRoles([b, c], ["leader", "follower"], 3);
    const moved = await connect(c, { session: first.session });
    expect((await moved.create("/without-a")).error).toBe(0);
    expect((await moved.children("/")).toSorted()).toEqual(["held", "kept", "through-b", "without-a", "zookeeper"]);
  },
  TIMEOUT_MS,
);

test(
  "the founder, having lost the folder, founds no second tree and gets a new vote",
  async () => {
    rmSync(folderOf(a), { recursive: true });
    await start(a);
    await untilRoles([a, b, c], THREE, 3);
    expect(await (await connect(a)).text("/kept")).toBe("since it was alone");
    await killAll(b);
    await untilRoles([a, c], ["leader", "follower"], 3);
    await start(b);
  },
  TIMEOUT_MS,
);

test(
  "a member's backup goes back as a new replica, or alone with the tree and without sessions",
  async () => {
    await (await connect(c)).create("/c-holds", "", EPHEMERAL);
    expect((await millrace(["backup", c.dir, `${c.dir}-backups`])).code).toBe(0);
    const { zxid } = await (await connect(a)).create("/later");
    await c.loseDisk();
    expect((await millrace(["restore", `${c.dir}-backups`, c.dir])).out).toContain("and the znodes");
    await start(c);
    await untilRoles([a, b, c], THREE, 3);
    expect(await (await connect(c)).children("/")).toContain("later");
    expect((await millrace(["restore", `${c.dir}-backups`, d.dir, "--standalone", "--force"])).code).toBe(0);
    await start(d);
    const names = await (await connect(d, { lastZxid: zxid })).children("/");
    expect(names.toSorted()).toEqual(["kept", "through-b", "without-a", "zookeeper"]);
    await d.loseDisk();
  },
  TIMEOUT_MS,
);

test(
  "nodes that are removed give up their votes, even two of three at once",
  async () => {
    await a.untilWell();
    await a.says(`cluster remove ${metaOf(b.dir)!.nodeId} ${metaOf(c.dir)!.nodeId} --fewer-replicas`);
    await eventually(() => Promise.resolve([b, c].every(({ program }) => program!.hasExited)), Boolean);
    await untilRoles([a], ["standalone"], 1);
    expect((await (await connect(a)).create("/alone-again")).error).toBe(0);
    expect(await a.program!.stop()).toBe(0);
    expect(await problemsIn(a.dir)).toBe("");
  },
  TIMEOUT_MS,
);

test(
  "after most voters are lost, one copy is rescued and the others follow it",
  async () => {
    await Promise.all([b, c].map((node) => node.loseDisk()));
    await start(a);
    await Promise.all([start(b, ...a.join), start(c, ...a.join)]);
    await untilRoles([a, b, c], THREE, 3);
    const { zxid } = await (await connect(b)).create("/last");
    await killAll(a, b, c);
    for (const node of [a, c]) rmSync(folderOf(node), { recursive: true });
    const rescue = ["quorum", "rescue", "--znodes", "--dir", b.dir];
    expect(await millrace(rescue)).toMatchObject({ code: 1, out: expect.stringContaining("All sessions end") });
    expect(await millrace([...rescue, "--force"])).toMatchObject({ code: 0, error: "" });
    await Promise.all([a, b, c].map((node) => start(node)));
    await untilRoles([a, b, c], THREE, 3);
    expect(await (await connect(c, { lastZxid: zxid })).children("/")).toContain("last");
  },
  TIMEOUT_MS,
);

test(
  "the only node with the znodes does not serve without their folder, and is not removed",
  async () => {
    await Promise.all([a, b, c].map((node) => node.loseDisk()));
    await start(a);
    await (await connect(a)).create("/only");
    await killAll(a);
    renameSync(folderOf(a), `${a.dir}-znodes`);
    expect(await a.refusal("--zookeeper-port", String(ports.get(a)))).toContain("has lost the znodes");
    renameSync(`${a.dir}-znodes`, folderOf(a));
    await start(a);
    await Promise.all([b, c].map((node) => node.start(...a.join)));
    await a.untilVoters(1, 2, 3);
    const { code, error } = await millrace([
      "cluster",
      "remove",
      "1",
      "--fewer-replicas",
      "--bootstrap-server",
      b.address,
    ]);
    expect([code, error]).toEqual([1, expect.stringContaining("only node 1 is sure to have the znodes")]);
    for (const node of [b, c]) await node.program!.stop().then(() => start(node));
    await eventually(
      () => b.says("quorum describe --status --json"),
      (text) => JSON.parse(text).znodeVoters.length === 3,
    );
    await b.untilWell();
    await b.says("cluster remove 1 --fewer-replicas");
    await untilRoles([b, c], ["leader", "follower"], 2);
    expect(await (await connect(b)).children("/")).toContain("only");
  },
  TIMEOUT_MS,
);
