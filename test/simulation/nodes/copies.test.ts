/** Copies of a node start while the original runs. Its IDs must get them nothing. */
import { describe, expect, test } from "bun:test";
import { planCreateTopics } from "../../../engine/cluster/metadata/plans/plan_topics.ts";
import { initProducerIdRequest, initProducerIdResponse } from "../../../engine/core/wire/api/22_init_producer_id.ts";
import { produceRequest, produceResponse } from "../../../engine/core/wire/api/00_produce.ts";
import { fetchRequest } from "../../../engine/core/wire/api/01_fetch.ts";
import { command, newPaths, refusal } from "../../support/backup/world.ts";
import { DATA_DIR, makeBatch, readValues } from "../../support/log_harness.ts";
import { SESSION_MS } from "../cluster.ts";
import { Double, exportFiles } from "../doubles.ts";
import { API_KEY_AT } from "../faults.ts";
import { TIERED, TIERING, isOfSegment } from "../tier/settings.ts";
import type { WholeClusterOptions } from "../whole_cluster.ts";
import { WholeHarness } from "../whole_harness.ts";
import type { WholeNode } from "../whole_node.ts";

const path = newPaths();
const TIMEOUT_MS = 120_000;
/** Several sessions and elections. */
const LONG_MS = 8_000;
const PRODUCE = { request: produceRequest, response: produceResponse };
const INIT_PRODUCER = { request: initProducerIdRequest, response: initProducerIdResponse };

/** A cluster whose topic "t" has one replica, on broker 2. */
class Original extends WholeHarness {
  readonly values: string[] = [];

  constructor(options: Partial<WholeClusterOptions> = {}, configs = {}) {
    super(options);
    const topic = {
      name: "t",
      numPartitions: -1,
      replicationFactor: -1,
      configs: Object.entries<string>(configs).map(([name, value]) => ({ name, value })),
      assignments: [{ partitionIndex: 0, brokerIds: [2] }],
    };
    const { role } = this.cluster.active!.controller!;
    this.world.wait(role.require().change((context) => planCreateTopics(context, [topic])));
    this.write();
  }

  get log() {
    return this.cluster.nodes[1]!.store!.partitions.find("t", 0)!.log;
  }

  /** Once broker 2 leads, it must acknowledge every record. */
  write(count = 3): void {
    this.caller.close();
    this.until(() => this.cluster.nodes[1]!.store?.partitions.find("t", 0)?.isLed === true);
    for (let left = count; left > 0; left--) {
      const value = `record ${this.values.length}`.padEnd(100, ".");
      const topicData = [{ name: "t", partitionData: [{ index: 0, records: [makeBatch([value])] }] }];
      const response = this.world.wait(this.caller.ask("n2", PRODUCE, { acks: -1, timeoutMs: 1_000, topicData }, 12));
      expect(response.responses[0]!.partitionResponses[0]).toMatchObject({ baseOffset: this.values.length });
      this.values.push(value);
    }
  }

  writeFor(ms: number): void {
    for (const endMs = this.world.time.nowMs + ms; this.world.time.nowMs < endMs; this.world.time.advance(400)) {
      this.write(1);
    }
  }

  /** Everything that a copy could take from the node. */
  placeOf({ id }: WholeNode) {
    const { active, image } = this.cluster;
    const { controllers, epoch, voters } = active!.quorum!;
    return { broker: image.brokers.get(id), controller: image.controllers.get(id), controllers, epoch, voters };
  }

  copyOf(node: WholeNode, options = {}): Double {
    const copy = new Double(this.cluster, node, options);
    copy.copyDiskOf(node, "snapshot");
    return copy;
  }

  restart(node: WholeNode): void {
    this.world.wait(node.stop());
    this.world.wait(node.start());
    this.settle();
  }

  settle(): void {
    this.until(() => this.cluster.whatIsMissing() === "");
    this.world.time.advance(SESSION_MS);
  }

  producerIdAt(node: WholeNode): number {
    const request = { transactionalId: null, transactionTimeoutMs: 1_000 };
    return this.world.wait(this.caller.ask(node.name, INIT_PRODUCER, request)).producerId;
  }
}

describe.each([
  ["static voters", {}],
  ["a dynamic quorum", { hasChangeableVoters: true }],
])("%s", (_, options) => {
  const second = ({ cluster }: Original) => cluster.nodes[1]!;
  const active = ({ cluster }: Original) => cluster.active!;
  describe.each([
    ["a combined node", {}, second],
    ["the active combined node", {}, active],
    ["a broker", { isApart: true }, second],
    ["the active controller", { isApart: true }, active],
  ])("%s", (_, roles, choose) => {
    test.each(["a snapshot", "an old snapshot", "a cloned machine", "an empty disk"])(
      "keeps its place beside %s",
      (kind) => {
        const original = new Original({ ...options, ...roles });
        const node = choose(original);
        const copy = original.copyOf(node, { keepsAddresses: kind === "a cloned machine" });
        if (kind === "an old snapshot") original.restart(node);
        if (kind === "an empty disk") copy.format("AAAAAAAAAAAAAAAAAAAAzw" as never);
        original.settle();
        const before = original.placeOf(node);
        void copy.start();
        original.writeFor(LONG_MS);
        expect(original.placeOf(node)).toEqual(before);
        expect(copy.store).toBeNull();
        if (node.identity.controllerHost !== null) expect(copy.exits[0]).toContain(`node ${node.id} already runs at c`);
        expect(readValues(original.log)).toEqual(original.values);
      },
      TIMEOUT_MS,
    );
  });

  test(
    "of a frozen node and the copy that has started meanwhile, one exits",
    () => {
      const exits: string[] = [];
      const original = new Original({ ...options, isApart: true, gaveUp: (_, { message }) => exits.push(message) });
      const node = original.cluster.controllers.find((each) => each !== original.cluster.active)!;
      const copy = original.copyOf(node);
      node.freeze(LONG_MS);
      void copy.start();
      original.writeFor(LONG_MS - 500);
      expect(copy.quorum!.holder.isHolder).toBe(true);
      original.writeFor(LONG_MS);
      // Static voters still have the original's address, and a dynamic quorum has recorded the copy's.
      const [leaving, staying] = "hasChangeableVoters" in options ? [exits, copy.exits] : [copy.exits, exits];
      expect(leaving[0]).toContain(`node ${node.id} already runs at`);
      expect(staying).toEqual([]);
    },
    TIMEOUT_MS,
  );
});

test(
  "a broker keeps its place while the controller changes",
  () => {
    const original = new Original({ isApart: true });
    const { cluster, world } = original;
    const node = original.cluster.nodes[1]!;
    const { incarnationId } = cluster.image.brokers.get(2)!;
    void original.copyOf(node).start();
    for (let round = 0; round < 8; round++) {
      const active = cluster.active!;
      world.wait(active.stop());
      world.wait(active.start());
      world.time.advance(1_000 + 70 * round);
      original.until(() => cluster.active !== undefined);
    }
    expect(cluster.image.brokers.get(2)).toMatchObject({ incarnationId });
  },
  TIMEOUT_MS,
);

test(
  "a broker that a copy has replaced while it was frozen exits, and acknowledges nothing under the copy's epoch",
  () => {
    const exits: string[] = [];
    const original = new Original({ isApart: true, gaveUp: (_, { message }) => exits.push(message) });
    const node = original.cluster.nodes[1]!;
    const copy = original.copyOf(node);
    node.freeze(LONG_MS);
    original.world.wait(copy.start());
    original.until(() => exits.length > 0);
    expect(exits[0]).toContain("the broker at x2:9092 took this node's ID");
    // The remedy in that message.
    copy.retire();
    original.write();
    expect(readValues(original.log)).toEqual(original.values);
  },
  TIMEOUT_MS,
);

test.each(["kill", "power loss"])(
  "a broker that restarts after a %s does not wait for its session to expire",
  (how) => {
    const properties = { "broker.session.timeout.ms": "30000", "flush.mode": "os" };
    const original = new Original({ isApart: true, properties });
    const { world } = original;
    const node = original.cluster.nodes[1]!;
    if (how === "kill") node.kill();
    else node.powerOff({ is: () => true, one: () => true } as never);
    node.powerOn();
    world.time.advance(how === "kill" ? 10 : 1_000);
    const beganMs = world.time.nowMs;
    world.wait(node.start());
    expect(world.time.nowMs - beganMs).toBeLessThan(450);
  },
  TIMEOUT_MS,
);

test(
  "a copy of the only controller serves as a cluster of its own, and does not contact the original's brokers",
  () => {
    const original = new Original({ controllers: 1 });
    const { cluster, world } = original;
    original.createTopic("shared", [2, 1]);
    original.settle();
    const copy = original.copyOf(cluster.nodes[0]!);
    let fetches = 0;
    world.network.delayOf = (from, bytes) => {
      if (from === "x1" && bytes[API_KEY_AT] === fetchRequest.apiKey) fetches++;
      return 0;
    };
    world.wait(copy.start());
    original.writeFor(LONG_MS);
    expect(fetches).toBe(0);
    expect(cluster.image.topic("shared")!.partitions[0]!.isr).toEqual([2, 1]);
  },
  TIMEOUT_MS,
);

test(
  "the store and the backups lose nothing to a copy, an old copy and an empty cluster",
  async () => {
    const root = path();
    const original = new Original({ properties: { ...TIERING, "rsm.config.storage.root": root } }, TIERED);
    const { cluster, world } = original;
    const node = cluster.nodes[1]!;
    const backups = path();
    const backUp = (of: WholeNode) => command("backup", exportFiles(of, path()), backups, "--keep", 1);
    const old = original.copyOf(node);
    original.restart(node);
    original.write(30);
    original.until(() => original.log.tiering.copiedUpTo >= 20);
    const objects = [...world.bucket.objects.keys()].filter(isOfSegment);
    await backUp(node);

    void old.start();
    original.writeFor(LONG_MS);
    old.retire();
    expect(await backUp(old)).toContain("this node lacks data of backup 1:");

    const copy = original.copyOf(node);
    void copy.start();
    original.writeFor(LONG_MS);
    copy.retire();

    const outsider = Double.outsider(cluster, node.id);
    void outsider.start();
    original.until(() => outsider.isRunning || outsider.exits.length > 0);
    expect(outsider.exits).toEqual([]);
    original.writeFor(LONG_MS);
    expect(await refusal(backUp(outsider))).toContain("has the backups of another cluster with this node's IDs");

    expect([...world.bucket.objects.keys()]).toEqual(expect.arrayContaining(objects));
    original.until(() => original.log.tiering.copiedUpTo >= original.log.activeBaseOffset);
    expect(node.store!.problems.list(10).problems).toEqual([]);
    // The command asks the real folder whether it has the offloaded records.
    for (const [key, bytes] of world.bucket.objects) await Bun.write(`${root}/${key}`, bytes);
    expect(await backUp(node)).toContain("removed backup 1, 2\n");
  },
  TIMEOUT_MS,
);

describe("the only controller returns from an old copy", () => {
  function rewound() {
    const exits: string[] = [];
    const gaveUp = (_: WholeNode, { message }: Error) => exits.push(message);
    // The invariants of a quorum do not survive the loss of its only log.
    const original = new Original({ isApart: true, controllers: 1, gaveUp, failed() {} });
    const controller = original.cluster.controllers[0]!;
    const broker = original.cluster.nodes[1]!;
    const copy = original.copyOf(controller);
    const rewind = () => {
      controller.kill();
      controller.copyDiskOf(copy, "snapshot");
      original.world.wait(controller.start());
    };
    const acceptHistory = () => {
      for (const node of original.cluster.nodes) {
        node.kill();
        node.disk.removeTree(`${DATA_DIR}/__cluster_metadata-0`);
      }
      original.world.wait(Promise.all(original.cluster.nodes.map((node) => node.start())));
      original.caller.close();
    };
    const epoch = () => controller.quorum!.image.topic("t")!.partitions[0]!.leaderEpoch;
    for (let count = 0; count < 3; count++) original.restart(broker);
    original.write();
    return { acceptHistory, broker, epoch, exits, original, rewind };
  }

  test(
    "it skips leader epochs as soon as a broker shows it the lost history",
    () => {
      const { epoch, exits, original, rewind } = rewound();
      const used = epoch();
      rewind();
      original.until(() => exits.length > 0);
      expect(exits[0]).toContain("has a different history");
      original.until(() => epoch() > used, 100);
    },
    TIMEOUT_MS,
  );

  test(
    "no producer ID or leader epoch repeats, also if it never sees that history and is rewound twice",
    () => {
      const { acceptHistory, broker, epoch, original, rewind } = rewound();
      for (let round = 0; round < 2; round++) {
        const usedId = original.producerIdAt(broker);
        const usedEpoch = epoch();
        for (const node of original.cluster.nodes) node.kill();
        rewind();
        acceptHistory();
        expect(original.producerIdAt(broker)).toBeGreaterThan(usedId);
        expect(epoch()).toBeGreaterThan(usedEpoch);
        original.write();
        expect(readValues(original.log)).toEqual(original.values);
      }
    },
    TIMEOUT_MS,
  );
});
