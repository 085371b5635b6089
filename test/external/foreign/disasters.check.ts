/** Tests each row of "Disaster recovery" in docs/reference/cluster-failures.md on three node processes. */
import { afterEach, expect, test } from "bun:test";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { MAIN, millrace } from "../../support/cli/harness.ts";
import { TIMEOUT_MS, killAll, machines } from "../../support/node/machines.ts";
import type { Machine } from "../../support/node/machines.ts";
import { Writer } from "../../support/node/writer.ts";
import { LoopFileSystem, whyNoLoopDevices } from "../../support/programs/block_device.ts";
import { Program, run } from "../../support/programs/process.ts";

const NO_DEVICES = whyNoLoopDevices();
if (NO_DEVICES !== null) console.error(`skipped: full and failed disks of controllers: ${NO_DEVICES}`);
const machine = machines();
const ALL = "consume --topic orders --from-beginning --exit-at-end";
let disk: LoopFileSystem | null = null;
afterEach(async () => {
  await Program.killAll();
  disk?.remove();
  disk = null;
});

/** The first node is the active controller and leads the topic. */
async function three(first = machine(), ...flags: string[]): Promise<[Machine, Machine, Machine]> {
  const second = machine();
  const third = machine();
  await first.start(...flags);
  for (const node of [second, third]) await node.start(...first.join, ...flags);
  await first.says("topics --create --topic orders --replica-assignment 1:2:3 --config min.insync.replicas=2");
  await first.untilVoters(1, 2, 3);
  await first.says("produce --topic orders", "one\n");
  return [first, second, third];
}

async function whileWriting(nodes: readonly Machine[], work: (writer: Writer) => Promise<void>): Promise<void> {
  const writer = new Writer(
    nodes.map(({ port }) => port),
    "orders",
    0,
  );
  await writer.goesOn();
  await work(writer);
  await writer.goesOn();
  await writer.stop();
  expect(await writer.lost()).toEqual([]);
}

test(
  "most controllers are lost for good: one is rescued, and the others are replaced or removed",
  async () => {
    const [a, b, c] = await three();
    await a.says("topics --create --topic lonely --replica-assignment 2");
    await a.untilVoters(1, 2, 3);
    for (const node of [a, b]) node.program!.signal("SIGSTOP"); // at one moment
    await Promise.all([a.loseDisk(), b.loseDisk()]);
    const rescue = (...flags: string[]) => millrace(["quorum", "rescue", "--dir", c.dir, ...flags]);
    expect(await rescue()).toMatchObject({ code: 1, out: expect.stringContaining("Lost may be") as string });
    expect((await rescue("--force")).error).toContain("in use");
    await killAll(c);
    expect((await rescue("--force")).out).toContain("node 3 is the only controller");
    await c.start(...a.join, "--set", "broker.session.timeout.ms=4000");
    await c.until("cluster", /^1 .*not there.*\n2 .*not there/m);
    expect(await a.refusal(...c.join, "--replace", "1")).toContain("orders-0 has no leader, and would begin empty");
    await c.run("elect-leaders --election-type unclean --all-topic-partitions");
    await a.start(...c.join, "--replace", "1");
    expect((await c.run("cluster remove 2 --fewer-replicas")).error).toContain(
      "lonely-0 has records that only a stopped node has",
    );
    await c.says("cluster remove 2 --fewer-replicas --lose-records");
    await c.says("produce --topic orders", "two\n");
    expect(await a.says(ALL)).toBe("one\ntwo\n");
    await b.start(...c.join);
    await b.untilVoters(1, 3, 4);
  },
  TIMEOUT_MS,
);

test(
  "a directory of another cluster is refused, and both stay as they are",
  async () => {
    const here = machine();
    const there = machine();
    const outsider = machine();
    await Promise.all([here.start(), there.start()]);
    await outsider.start(...there.join);
    await outsider.says("topics --create --topic orders --replica-assignment 2");
    await outsider.says("produce --topic orders", "mine\n");
    await outsider.program!.stop();
    expect(await outsider.refusal(...here.join)).toMatch(
      /^1: .* is of the cluster \S+, and that of \S+ is \S+: name a new/,
    );
    // Another cluster now listens on the address stored in the directory.
    await killAll(here, there);
    await here.start("--controller-port", String(there.port + 1));
    expect(await outsider.refusal()).toMatch(/^1: .*belongs to another cluster/);
    expect(await here.says("cluster")).not.toMatch(/^2 /m);
    await killAll(here);
    await Promise.all([there.start(), outsider.start()]);
    expect(await outsider.says(ALL)).toBe("mine\n");
  },
  TIMEOUT_MS,
);

test(
  "a wall clock that jumps by a day, forth and back, elects and fences nobody",
  async () => {
    const first = machine();
    const jumping = `${first.dir}-clock.ts`;
    writeFileSync(
      jumping,
      `
    const [now, days] = [Date.now, [0, 1, -1, 0]];
    Date.now = () => now() + days[0] * 86_400_000;
    process.on("SIGUSR2", () => console.log("jumped to", days[1], "from", days.shift()));`,
    );
    first.command = [process.execPath, "--preload", jumping, MAIN];
    // The timeouts are longer than any stall on a busy machine, but shorter than the clock jump.
    const patient = ["controller.quorum.fetch.timeout.ms", "broker.session.timeout.ms"].flatMap((name) => [
      "--set",
      `${name}=600000`,
    ]);
    const nodes = await three(first, ...patient);
    const before = await first.untilVoters(1, 2, 3);
    await whileWriting(nodes, async (writer) => {
      for (const days of [1, -1, 0]) {
        first.program!.signal("SIGUSR2");
        await first.program!.waitFor(new RegExp(`jumped to ${days} `), TIMEOUT_MS);
        await first.untilWell();
        await writer.goesOn();
      }
    });
    expect(await first.untilVoters(1, 2, 3)).toMatchObject({ leaderEpoch: before.leaderEpoch });
    expect(first.program!.output).not.toContain("fenced");
  },
  TIMEOUT_MS,
);

test(
  "with fast.failover.enable=false a dead process is missed by its silence alone",
  async () => {
    const [a, b, c] = await three(
      machine(),
      "--set",
      "fast.failover.enable=false",
      "--set",
      "broker.session.timeout.ms=2000",
    );
    await killAll(a);
    await b.until("cluster", /^1 .*not there/m);
    const told = b.program!.output + c.program!.output;
    expect(told).toContain("its heartbeats have stopped");
    expect(told).not.toContain("its process is dead");
  },
  TIMEOUT_MS,
);

test.skipIf(NO_DEVICES !== null).each(["full", "failed"])(
  "a %s disk under the metadata log ends that node alone",
  async (kind) => {
    const { mountPoint } = (disk = LoopFileSystem.make("256M"));
    const nodes = await three(machine(join(mountPoint, "data")));
    const [a, b] = nodes;
    await whileWriting(nodes, async (writer) => {
      if (kind === "failed") disk!.fail();
      // This takes many writes, because the log has preallocated space and the node releases a reserve.
      for (let turn = 0; !a.program!.hasExited; turn++) {
        if (kind === "full")
          await run(["dd", "if=/dev/zero", `of=${mountPoint}/filler`, "bs=4k", "oflag=append", "conv=notrunc,fsync"]);
        await b.run(
          `configs --alter --entity-type brokers --entity-default --add-config filler=${String(turn).padEnd(30_000, "x")}`,
        );
      }
      expect(await a.program!.exited).toBe(1);
      expect(a.program!.output).toContain("this node has left the quorum");
      await writer.goesOn();
      await b.says("topics --create --topic meanwhile --replication-factor 3");
      if (kind === "full") rmSync(`${mountPoint}/filler`);
      await b.until("cluster", /^1 .*not there/m);
      await (kind === "full" ? a.start() : machine().start(...b.join, "--replace", "1"));
      await b.untilVoters(1, 2, 3);
      expect(await b.untilWell()).toMatch(/^1 .* 2 of 2$/m);
    });
  },
  TIMEOUT_MS,
);
