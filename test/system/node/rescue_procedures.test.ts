/** Follows the rescue and "Wrong or damaged metadata" in the manual, and the messages that lead there. */
import { afterEach, expect, test } from "bun:test";
import { cpSync, renameSync, rmSync } from "node:fs";
import { formatDirectory } from "../../../engine/cluster/metadata/log/format.ts";
import { SystemClock } from "../../../engine/io/clock.ts";
import { SystemRandom } from "../../../engine/io/random.ts";
import { systemDisk } from "../../../engine/io/system/disk_system.ts";
import { command } from "../../support/backup/world.ts";
import { millrace } from "../../support/cli/harness.ts";
import { TIMEOUT_MS, killAll, machines } from "../../support/node/machines.ts";
import { CLUSTER_ID, Nodes, eventually } from "../../support/node/nodes.ts";
import type { WholeNode } from "../../support/node/nodes.ts";
import { Program, freePort } from "../../support/programs/process.ts";

const machine = machines();
const ALL = "consume --topic orders --from-beginning --exit-at-end";
const SOON = ["--set", "broker.session.timeout.ms=3000"];
const sites: Nodes[] = [];
afterEach(async () => {
  await Promise.all(sites.splice(0).map((nodes) => nodes.remove()));
  await Program.killAll();
});

function site(...options: ConstructorParameters<typeof Nodes>): Nodes {
  return sites[sites.push(new Nodes(...options)) - 1]!;
}

/** Runs client commands against a node that has a properties file. */
function clientOf({ port }: { port: number }) {
  return Object.assign(machine(), { address: `127.0.0.1:${port}` });
}

async function restore(from: { dir: string }, to: { dir: string }): Promise<void> {
  rmSync(to.dir, { recursive: true, force: true });
  await command("restore", `${from.dir}-backups`, to.dir);
}

function logs(node: WholeNode, text: string): Promise<string> {
  return eventually(
    () => Promise.resolve(node.log),
    (log) => log.includes(text),
  );
}

function backUp(...nodes: { dir: string }[]): Promise<unknown> {
  return Promise.all(nodes.map(({ dir }) => millrace(["backup", dir, `${dir}-backups`])));
}

test(
  "a cluster that grew by --join is restored on new addresses",
  async () => {
    const [old, fresh] = [0, 1].map(() => [machine(), machine(), machine()] as const);
    await old![0].start(...SOON);
    for (const node of old!.slice(1)) await node.start(...old![0].join, ...SOON);
    await old![0].untilVoters(1, 2, 3);
    await old![0].says("topics --create --topic orders --replica-assignment 1:2:3 --config min.insync.replicas=2");
    await old![0].says("produce --topic orders", "one\n");
    await backUp(old![0], old![2]);
    await old![0].says("produce --topic orders", "two\n");
    await backUp(old![1]);
    await killAll(...old!);
    for (const [at, node] of fresh!.entries()) await restore(old![at]!, node);
    const [first, newest, third] = fresh!;
    const ports = ({ port }: typeof first) => ["--controller-port", String(port + 1), ...SOON];

    newest.start(...ports(newest)).catch(() => {});
    const [, advice] = await newest.program!.waitFor(/new addresses, .* run `millrace (quorum rescue)`/, TIMEOUT_MS);
    await newest.program!.stop();
    const rescued = await millrace([...advice!.split(" "), "--dir", newest.dir, "--force"]);
    expect(rescued.out).toContain("need --join");
    await newest.start(...ports(newest));
    await Promise.all([first, third].map((node) => node.start(...newest.join, ...ports(node))));
    await newest.untilVoters(1, 2, 3);
    await newest.untilWell();
    await first.says("produce --topic orders", "three\n");

    await killAll(newest);
    await first.says("topics --create --topic afterwards");
    expect(await third.says(ALL)).toBe("one\ntwo\nthree\n");
  },
  TIMEOUT_MS,
);

test(
  "static voters are restored on new addresses, and a volume that is lost after a rescue gets its vote back",
  async () => {
    const roles = ["broker,controller", "broker,controller", "broker,controller"] as const;
    const old = site(roles);
    const fresh = site(roles);
    await old.startAll();
    const before = clientOf(old.node(1));
    await before.says("topics --create --topic orders --replica-assignment 1:2:3 --config min.insync.replicas=2");
    await before.says("produce --topic orders", "one\n");
    await backUp(...old.all);
    await Promise.all(old.all.map((node) => node.kill()));
    for (const node of fresh.all) await restore(old.node(node.id), node);

    const [rescued, restored, emptied] = fresh.all;
    const client = clientOf(rescued!);
    const loseVolume = async (node: typeof rescued & {}) => {
      await node.kill();
      rmSync(node.dir, { recursive: true });
      const parts = { disk: systemDisk({ readOnly: false }), clock: new SystemClock(), random: new SystemRandom() };
      parts.disk.makeDirectory(node.dir);
      formatDirectory({ ...parts, dir: node.dir, nodeId: node.id, clusterId: CLUSTER_ID });
    };
    await loseVolume(emptied!);
    expect((await millrace(["quorum", "rescue", "--config", rescued!.config, "--force"])).code).toBe(0);
    await rescued!.start();
    await Promise.all([restored!, emptied!].map((node) => node.start()));
    const { voters } = await client.untilVoters(1, 2, 3);
    // Earlier releases needed this step, so scripts still have it.
    expect(await client.says(`quorum add-controller --config ${emptied!.config}`)).toContain("votes now");
    await client.run("elect-leaders --election-type unclean --all-topic-partitions");
    await client.untilWell();

    await loseVolume(restored!);
    await restored!.start();
    const lost = voters.find(({ id }) => id === restored!.id)!.directoryId;
    await eventually(
      () => client.untilVoters(1, 2, 3),
      (quorum) => quorum.voters.every(({ directoryId }) => directoryId !== lost),
    );
    await client.untilWell();
    await rescued!.kill();
    const other = clientOf(restored!);
    await other.says("topics --create --topic afterwards");
    expect(await other.says(ALL)).toBe("one\n");
  },
  TIMEOUT_MS,
);

test(
  "voters that return with their old disks form no second cluster or tree, and get their votes back",
  async () => {
    const nodes = site(["broker,controller", "broker,controller", "broker,controller"]);
    const [first, second, rescued] = nodes.all as [WholeNode, WholeNode, WholeNode];
    const znodes = nodes.all.map(() => ["--zookeeper-port", String(freePort())]);
    const start = (node: WholeNode) => node.start(znodes[node.id - 1]);
    const refusalOf = async (node: WholeNode) => {
      await start(node).catch(() => {});
      await eventually(
        () => Promise.resolve(node.isRunning),
        (isRunning) => !isRunning,
      );
      return node.log;
    };
    const moveAway = (log: string) => {
      const folder = /(\/\S+) has a different history .* was rescued without it/.exec(log)![1]!;
      renameSync(folder, `${nodes.root}/moved-${crypto.randomUUID()}`);
    };
    const client = clientOf(rescued);
    await Promise.all(nodes.all.map(start));
    await client.says("topics --create --topic orders --replica-assignment 3:1:2");
    await client.until("quorum describe --status --json", /"znodeVoters": \[(\s*\d,?){3}/);
    // After an election among three, the znodes' history differs from a single voter's, and is not simply replaced.
    await Promise.all(nodes.all.map((node) => node.kill()));
    await Promise.all([first, second].map(start));
    for (const node of [first, second]) await logs(node, "znodes: serving");
    await clientOf(first).says("topics --create --topic newer --replica-assignment 1");
    const rescue = ["quorum", "rescue", "--config", rescued.config, "--force"];
    for (const flags of [[], ["--znodes"]]) await millrace([...rescue, ...flags]);
    expect(await refusalOf(rescued)).toContain("leads the former voters: stop them all, start this node");

    await Promise.all([first.kill(), second.kill()]);
    await start(rescued);
    for (const log of await Promise.all([first, second].map(refusalOf))) moveAway(log);
    for (const node of [first, second]) {
      await start(node);
      await logs(node, "znodes: not served");
      await node.kill();
      moveAway(node.log);
      await start(node);
    }
    await client.untilVoters(1, 2, 3);
    await client.until("quorum describe --status --json", /"znodeVoters": \[(\s*\d,?){3}/);
    expect(await clientOf(first).says("topics --list")).toBe("orders\n");
  },
  TIMEOUT_MS,
);

test(
  "static voters whose old disks have nothing newer follow the rescued node, and vote again",
  async () => {
    const nodes = site(["controller", "controller", "broker,controller"]);
    const client = clientOf(nodes.node(3));
    await nodes.startAll();
    await client.untilVoters(1, 2, 3);
    for (const node of nodes.all) await node.kill();
    await millrace(["quorum", "rescue", "--config", nodes.node(3).config, "--force"]);
    await nodes.node(3).start();
    await client.untilVoters(3);
    await Promise.all([1, 2].map((id) => nodes.node(id).start()));
    expect((await client.untilVoters(1, 2, 3)).leaderId).toBe(3);
  },
  TIMEOUT_MS,
);

test(
  "dedicated controllers that a rescue has removed are replaced",
  async () => {
    const nodes = site(["controller", "controller", "controller", "broker"]);
    const client = clientOf(nodes.node(4));
    await nodes.startAll();
    await client.says("topics --create --topic orders");
    await client.untilVoters(1, 2, 3);
    const [survivor, ...lost] = nodes.all.slice(0, 3);
    await Promise.all([survivor!, ...lost].map((node) => node.kill()));
    for (const { dir } of lost) rmSync(dir, { recursive: true });
    await millrace(["quorum", "rescue", "--config", survivor!.config, "--force"]);
    await survivor!.start();
    await client.untilVoters(1);
    for (const node of lost) await node.start([...client.join, "--replace", String(node.id)]);
    await client.untilVoters(1, 2, 3);
    await survivor!.kill();
    await client.says("topics --create --topic afterwards");
    expect(await client.until("topics --list", /afterwards/)).toBe("afterwards\norders\n");
  },
  TIMEOUT_MS,
);

test(
  "after the only controller returns from an old copy, a broker that accepts its history stores every new record",
  async () => {
    const nodes = site(["controller", "broker"]);
    const [controller, broker] = nodes.all;
    const client = clientOf(broker!);
    await nodes.startAll();
    await client.says("topics --create --topic orders");
    await controller!.stop();
    cpSync(controller!.dir, `${controller!.dir}-copy`, { recursive: true });
    await controller!.start();
    await client.says("produce --topic orders", "old\n");
    await controller!.kill();
    rmSync(controller!.dir, { recursive: true });
    renameSync(`${controller!.dir}-copy`, controller!.dir);
    await controller!.start();

    const advice = /(\/\S+) has a different history .* move only that folder away/;
    await eventually(
      () => Promise.resolve(broker!.isRunning),
      (isRunning) => !isRunning,
    );
    renameSync(advice.exec(broker!.log)![1]!, `${broker!.dir}-moved`);
    await broker!.start();
    await client.says("produce --topic orders", "new\n");
    expect(await client.says(ALL)).toBe("old\nnew\n");
  },
  TIMEOUT_MS,
);
