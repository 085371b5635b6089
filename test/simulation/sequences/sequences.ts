/** Minimal step-by-step reproductions of known bugs, which random runs trigger only occasionally. */
import { expect } from "bun:test";
import { TRANSACTIONAL_BIT } from "../../../engine/core/model/record_batch.ts";
import { produceRequest, produceResponse } from "../../../engine/core/wire/api/00_produce.ts";
import { findCoordinatorRequest, findCoordinatorResponse } from "../../../engine/core/wire/api/10_find_coordinator.ts";
import { initProducerIdRequest, initProducerIdResponse } from "../../../engine/core/wire/api/22_init_producer_id.ts";
import { endTxnRequest, endTxnResponse } from "../../../engine/core/wire/api/26_end_txn.ts";
import { Chance } from "../../support/chance.ts";
import { committedValues } from "../../support/committed_view.ts";
import { makeBatch } from "../../support/log_harness.ts";
import { CONTROLLER } from "../cluster.ts";
import { ClusterHarness } from "../cluster_harness.ts";
import { sendLaterEpoch } from "../later_epoch.ts";
import { GROUP_SEQUENCES } from "../groups/group_sequences.ts";
import { LIBRARY_SEQUENCES } from "./library_sequences.ts";
import { OPERATION_SEQUENCES } from "./operation_sequences.ts";
import { RECOVERY_SEQUENCES } from "./recovery_sequences.ts";
import { REGISTRY_SEQUENCES } from "./registry_sequences.ts";
import { KNOWN_BUGS } from "../known_bugs.ts";
import { runLiveness } from "../liveness/liveness_scenario.ts";
import { WholeHarness } from "../whole_harness.ts";
import { STREAM_SEQUENCES } from "./stream_sequences.ts";
import { WRONG_PEER_SEQUENCES } from "./wrong_peer_sequences.ts";

const PRODUCE = { request: produceRequest, response: produceResponse } as const;
const PRODUCE_BY_NAME = 12;
const STATE = "__transaction_state";

/** Produces to the current leader without waiting for the response. */
function send(harness: ClusterHarness, value: string, acks: number, topic = "t"): Promise<number> {
  const client = harness.world.connect(harness.node(harness.partition(topic).leader).name);
  const partitionData = [{ index: 0, records: [makeBatch([value])] }];
  const body = { acks, timeoutMs: 5_000, topicData: [{ name: topic, partitionData }] };
  return client.call(PRODUCE, body, PRODUCE_BY_NAME).then(
    ({ responses }) => responses[0]!.partitionResponses[0]!.errorCode,
    () => -1,
  );
}

function endAt(harness: ClusterHarness, id: number): number {
  return harness.node(id).store?.partitions.openedAt("t", 0)?.log.logEndOffset ?? -1;
}

function part({ world: { network } }: ClusterHarness, one: string, other: string): void {
  network.cut(one, other);
  network.cut(other, one);
}

function untilLedBy(harness: ClusterHarness, id: number): void {
  harness.until(() => harness.partition("t").leader === id && harness.isLed("t"));
}

/** The controller adds a replica to the ISR, but the leader does not learn of it and the replica cannot fetch. */
function joinUnheard(harness: ClusterHarness): void {
  const { network, time } = harness.world;
  harness.node(3).kill();
  harness.until(() => harness.partition("t").isr.length === 2);
  harness.cluster.onCommit = (image) => {
    if (image.topic("t")!.partitions[0]!.isr.length < 3) return;
    for (const [from, to] of [
      [CONTROLLER, "n1"],
      ["n1", "n3"],
      ["n3", "n1"],
    ] as const)
      network.cut(from, to);
  };
  harness.world.wait(harness.node(3).start());
  harness.until(() => harness.partition("t").isr.length === 3);
  let errorCode: number | null = null;
  void send(harness, "acknowledged?", -1).then((code) => (errorCode = code));
  harness.until(() => {
    if (time.events % 50 === 0) void send(harness, "more", 1);
    return errorCode !== null;
  });
  harness.node(1).kill();
  harness.node(2).kill();
  untilLedBy(harness, 3);
  if (errorCode === 0) expect(harness.valuesAt(3, "t")).toContain("acknowledged?");
}

const SEQUENCES: Readonly<Record<string, (harness: ClusterHarness) => void>> = {
  "high-watermark-cut": (harness) => {
    const { network } = harness.world;
    expect(harness.produce("t", "all").errorCode).toBe(0);
    network.cut("n2", "n1"); // it gets the next record, and cannot say so yet
    const acknowledged = send(harness, "acknowledged", -1);
    harness.until(() => endAt(harness, 2) === 2 && endAt(harness, 3) === 2);
    harness.world.time.advance(5);
    network.cut("n1", "n2");
    void send(harness, "of nobody", 1);
    harness.until(() => endAt(harness, 3) === 3);
    network.cut("n1", "n3"); // it does not hear that both have it
    network.mend("n2", "n1");
    expect(harness.world.wait(acknowledged)).toBe(0);
    harness.node(1).kill();
    harness.until(() => endAt(harness, 3) < 3);
    harness.node(2).kill();
    untilLedBy(harness, 3);
    expect(harness.valuesAt(3, "t")).toEqual(["all", "acknowledged"]);
  },
  "kip-279": (harness) => {
    const { network } = harness.world;
    expect(harness.produce("t", "all").errorCode).toBe(0);
    part(harness, "n2", "n3");
    harness.node(1).kill();
    untilLedBy(harness, 2);
    for (const value of ["a", "b", "c"]) expect(harness.produce("t", value, 0, 1).errorCode).toBe(0);
    part(harness, "n2", CONTROLLER);
    untilLedBy(harness, 3);
    for (const value of ["x", "y"]) expect(harness.produce("t", value, 0, 1).errorCode).toBe(0);
    network.mendAll();
    part(harness, "n3", "n2");
    part(harness, "n3", CONTROLLER);
    untilLedBy(harness, 2);
    network.mendAll();
    harness.until(() => harness.partition("t").isr.length === 2, 4_000); // with the bug it fetches without a pause
    expect(harness.valuesAt(3, "t")).toEqual(["all", "a", "b", "c"]);
  },
  "uncommitted-reads": (harness) => {
    expect(harness.produce("t", "all").errorCode).toBe(0);
    for (const other of ["n1", "n2"]) part(harness, other, "n3");
    expect(harness.produce("t", "of two", 0, 1).errorCode).toBe(0);
    harness.until(() => endAt(harness, 2) === 2);
    harness.world.time.advance(5);
    harness.node(1).kill();
    untilLedBy(harness, 2);
    expect(harness.node(2).store!.partitions.openedAt("t", 0)!.highWatermark).toBeLessThan(2);
  },
  "lost-answer": joinUnheard,
  "pending-replica": joinUnheard,
  "fenced-marker": (harness) => {
    const { network } = harness.world;
    const transactionalId = "x";
    /** Retries the request until it succeeds. */
    const ask = <Response extends { errorCode: number }>(
      to: () => number,
      question: (id: number) => Response,
    ): Response => {
      for (;;) {
        const response = question(to());
        if (response.errorCode === 0) return response;
        harness.world.time.advance(100);
      }
    };
    const coordinator = () => {
      harness.until(() => (harness.cluster.image.topic(STATE)?.partitions[0]!.leader ?? -1) > 0);
      return harness.partition(STATE).leader;
    };
    const init = { request: initProducerIdRequest, response: initProducerIdResponse };
    const end = { request: endTxnRequest, response: endTxnResponse };
    const FIRST = 1;
    harness.call(
      FIRST,
      { request: findCoordinatorRequest, response: findCoordinatorResponse },
      { keyType: 1, coordinatorKeys: ["x"] },
    );
    let identity: { readonly producerId: number; readonly producerEpoch: number } = ask(coordinator, (id) =>
      harness.call(id, init, { transactionalId, transactionTimeoutMs: 60_000 }),
    );
    const first = coordinator();
    const leader = first === 3 ? 2 : 3;
    harness.createTopic("marked", [[leader, ...[1, 2, 3].filter((id) => id !== leader)]]);
    const write = (value: string) =>
      ask(
        () => leader,
        (id) => {
          const { producerEpoch, producerId } = identity;
          const records = [
            makeBatch([value], { producerEpoch, producerId, baseSequence: 0, attributes: TRANSACTIONAL_BIT }),
          ];
          const topicData = [{ name: "marked", partitionData: [{ index: 0, records }] }];
          const response = harness.call(
            id,
            PRODUCE,
            { transactionalId, acks: 1, timeoutMs: 5_000, topicData },
            PRODUCE_BY_NAME,
          );
          return response.responses[0]!.partitionResponses[0]!;
        },
      );
    const finish = (committed: boolean) => {
      const { producerEpoch, producerId } = identity;
      identity = ask(coordinator, (id) =>
        harness.call(id, end, { transactionalId, producerId, producerEpoch, committed }),
      );
    };
    write("before");
    finish(true); // the coordinator has a connection to the leader from then on
    write("committed");
    network.cut(`n${first}`, `n${leader}`);
    finish(true);
    harness.world.time.advance(50); // its word to the leader is on the way
    harness.node(first).kill();
    harness.until(() => harness.partition(STATE).leader !== first);
    write("aborted");
    network.mendAll();
    harness.world.time.advance(50);
    finish(false);
    const partition = harness.node(leader).store!.partitions.openedAt("marked", 0)!;
    harness.until(() => partition.lastStableOffset === partition.log.logEndOffset);
    expect(committedValues(partition)).toEqual(["before", "committed"]);
  },
  "kip-903": (harness) => {
    const { network } = harness.world;
    // If the power loss took the whole metadata log, the leader epoch would skip, and the leader would forget.
    harness.until(() => harness.node(3).store!.image.topic("t") !== undefined);
    harness.node(3).disk.settle();
    for (let index = 0; index < 20; index++) expect(harness.produce("t", `value ${index}`).errorCode).toBe(0);
    part(harness, "n1", "n3"); // its leader remembers what it had
    harness.node(3).powerOff(new Chance(1));
    harness.node(3).powerOn();
    harness.until(() => harness.partition("t").isr.length === 2);
    harness.world.wait(harness.node(3).start());
    harness.world.time.advance(5_000);
    if (!harness.partition("t").isr.includes(3)) return;
    harness.node(1).kill();
    harness.node(2).kill();
    network.mendAll();
    untilLedBy(harness, 3);
    expect(harness.valuesAt(3, "t")).toHaveLength(20);
  },
  "lost-last-replica": (harness) => {
    for (let index = 0; index < 20; index++) expect(harness.produce("t", `value ${index}`).errorCode).toBe(0);
    harness.node(3).kill();
    harness.node(2).powerOff(new Chance(1));
    harness.node(2).powerOn();
    harness.until(() => harness.partition("t").isr.length === 1);
    part(harness, "n1", "n2");
    harness.world.wait(harness.node(2).start());
    harness.node(1).kill();
    harness.until(() => harness.partition("t").leader !== 1);
    harness.world.time.advance(1_000);
    if (harness.partition("t").leader === 2) expect(harness.valuesAt(2, "t")).toHaveLength(20);
  },
  "kip-320": (harness) => {
    expect(harness.produce("t", "of the first leader").errorCode).toBe(0);
    harness.world.network.cut(CONTROLLER, "n3"); // it goes on following the first leader as it was
    harness.node(1).kill();
    untilLedBy(harness, 2);
    expect(harness.produce("t", "of the second leader", 0, 1).errorCode).toBe(0);
    harness.world.wait(harness.node(1).start());
    untilLedBy(harness, 1);
    expect(harness.produce("t", "of the third", 0, 1).errorCode).toBe(0);
    harness.world.time.advance(3_000);
    const { leaderEpoch, log } = harness.node(3).store!.partitions.openedAt("t", 0)!;
    expect(log.epochs.latestEpoch).toBeLessThanOrEqual(leaderEpoch);
  },
  "kafka-18723": (harness) => {
    const { network } = harness.world;
    sendLaterEpoch(network, "n3");
    while (network.onResponse !== null) {
      let errorCode: number | null = null;
      void send(harness, "all", -1).then((code) => (errorCode = code));
      // Checked at every step, because a follower that accepted the batch truncates it at its next fetch.
      harness.until(() => {
        const { leaderEpoch, log } = harness.node(3).store!.partitions.openedAt("t", 0)!;
        expect(log.epochs.latestEpoch).toBeLessThanOrEqual(leaderEpoch);
        return errorCode !== null;
      });
    }
  },
  "early-acknowledgement": (harness) => {
    expect(harness.produce("t", "before").errorCode).toBe(0);
    for (const id of [2, 3]) harness.node(id).stallDisk(3_000);
    let isAcknowledged = false;
    void send(harness, "on one device", -1).then(() => (isAcknowledged = true));
    harness.world.time.advance(2_000);
    expect(isAcknowledged).toBe(false);
    harness.until(() => isAcknowledged);
  },
  "kafka-14704": (harness) => {
    const { network } = harness.world;
    expect(harness.produce("t", "all").errorCode).toBe(0);
    network.cut("n1", "n2");
    void send(harness, "of nobody", 1);
    harness.until(() => endAt(harness, 3) === 2);
    for (const other of ["n1", "n2"]) part(harness, other, "n3");
    harness.node(1).kill();
    untilLedBy(harness, 2);
    network.mend("n1", "n2");
    harness.world.wait(harness.node(1).start());
    harness.until(() => harness.partition("t").isr.toSorted().join() === "1,2");
    for (const value of ["a", "b"]) expect(harness.produce("t", value).errorCode).toBe(0);
    const follower = harness.node(3).store!.partitions.openedAt("t", 0)!;
    const parted = follower.log;
    harness.node(3).stallDisk(2_000); // the cut takes a while
    network.mendAll();
    harness.until(() => follower.log !== parted || follower.highWatermark > 1);
    expect(follower.log).not.toBe(parted); // nothing of nobody was taken for committed
  },
  "undone-cut": (harness) => {
    const { network } = harness.world;
    harness.createTopic("busy", [[2, 3]]); // a journal that nobody uses goes
    const work = () => harness.produce("busy", "work");
    expect(harness.produce("t", "all").errorCode).toBe(0);
    network.cut("n1", "n2");
    for (const value of ["old 1", "old 2"]) expect(harness.produce("t", value, 0, 1).errorCode).toBe(0);
    harness.until(() => endAt(harness, 3) === 3);
    harness.node(1).kill();
    while (harness.partition("t").leader !== 2) work();
    harness.until(() => endAt(harness, 3) === 1);
    for (const value of ["new 1", "new 2", "new 3"]) expect(harness.produce("t", value).errorCode).toBe(0);
    harness.node(3).powerOff(new Chance(1));
    harness.node(3).powerOn();
    harness.until(() => harness.partition("t").isr.length === 1);
    harness.world.wait(harness.node(3).start());
    harness.until(() => harness.partition("t").isr.length === 2);
    expect(harness.valuesAt(3, "t")).toEqual(["all", "new 1", "new 2", "new 3"]);
  },
};

function replaceActive(harness: WholeHarness): void {
  harness.cluster.active!.kill();
  harness.createTopic("later", [1, 2, 3]);
}

const QUORUM_SEQUENCES: Readonly<Record<string, (harness: WholeHarness) => void>> = {
  "early-vote": replaceActive,
  "old-epoch-commit": replaceActive,
  "early-voter-fetch": ({ cluster, world }) => {
    const others = cluster.controllers.filter((node) => node !== cluster.active);
    for (const node of others) node.stallDisk(2_000);
    void others[0]!.stop(); // the controller writes that down
    world.time.advance(1_000);
    expect(cluster.image.brokers.get(others[0]!.id)).toMatchObject({ fenced: false, inControlledShutdown: false });
  },
};

/** Bugs that the sequence of another bug also reproduces. */
const SAME_WAY: Readonly<Record<string, string>> = { "kip-101": "kip-279", "leader-alone": "early-acknowledgement" };

/** Throws if acknowledged records are lost or replicas diverge permanently. */
export function runSequence(name: string): void {
  if (Object.hasOwn(GROUP_SEQUENCES, name)) return GROUP_SEQUENCES[name]!();
  if (Object.hasOwn(LIBRARY_SEQUENCES, name)) return LIBRARY_SEQUENCES[name]!();
  if (Object.hasOwn(OPERATION_SEQUENCES, name)) return OPERATION_SEQUENCES[name]!();
  if (Object.hasOwn(RECOVERY_SEQUENCES, name)) return RECOVERY_SEQUENCES[name]!();
  if (Object.hasOwn(REGISTRY_SEQUENCES, name)) return REGISTRY_SEQUENCES[name]!();
  if (Object.hasOwn(STREAM_SEQUENCES, name)) return STREAM_SEQUENCES[name]!();
  if (Object.hasOwn(WRONG_PEER_SEQUENCES, name)) return WRONG_PEER_SEQUENCES[name]!();
  const ailment = KNOWN_BUGS[name]?.ailment;
  if (ailment !== undefined) return expect(() => runLiveness({ seed: 1, ailment })).not.toThrow();
  if (Object.hasOwn(QUORUM_SEQUENCES, name)) return QUORUM_SEQUENCES[name]!(new WholeHarness());
  // These sequences need flush.mode=os, in which a power loss drops acknowledged records from a replica.
  const mode = name === "kip-903" || name === "lost-last-replica" ? "os" : "commit";
  const harness = new ClusterHarness(1, 3, { "transaction.state.log.num.partitions": "1", "flush.mode": mode });
  harness.createTopic("t", [[1, 2, 3]], { "min.insync.replicas": "2" });
  SEQUENCES[SAME_WAY[name] ?? name]!(harness);
}
