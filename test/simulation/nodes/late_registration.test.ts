/** A process sends its registration and dies; the request arrives when the next process has registered. */
import { expect, test } from "bun:test";
import { brokerRegistrationRequest } from "../../../engine/core/wire/api/62_broker_registration.ts";
import { API_KEY_AT } from "../faults.ts";
import { WholeHarness } from "../whole_harness.ts";

/** The request arrives while the live process has not sent a heartbeat, or when it serves. */
test.each([
  ["takes its place back", true],
  ["keeps its place", false],
])(
  "the process that lives %s",
  (_, isEarly) => {
    const harness = new WholeHarness({ isApart: true });
    const {
      cluster,
      world: { network },
    } = harness;
    const node = cluster.nodes[2]!;
    const registered = () => cluster.image.brokers.get(node.id)!;
    harness.createTopic("t", [3, 1, 2]);
    harness.createTopic("quiet", [1, 2, 3]);
    node.kill();
    network.delayOf = (_, bytes) => {
      if (bytes[API_KEY_AT] !== brokerRegistrationRequest.apiKey) return 0;
      network.delayOf = null;
      return 3_000;
    };
    void node.start();
    harness.until(() => network.delayOf === null);
    node.kill();
    const { epoch } = registered();
    void node.start();
    harness.until(() => registered().epoch > epoch);
    const { incarnationId } = registered();
    // A broker sends no heartbeat and does not listen before it has fetched its own registration.
    if (isEarly) node.freeze(4_000);
    const incarnations = new Set([incarnationId]);
    cluster.onCommit = () => incarnations.add(registered().incarnationId);
    harness.world.time.advance(5_000);
    expect(incarnations.size).toBe(isEarly ? 2 : 1);
    harness.until(() => cluster.image.topic("t")!.partitions[0]!.leader === node.id, 10_000);
    expect(registered()).toMatchObject({ incarnationId, fenced: false, epoch: node.member!.epoch });
    // This partition keeps its leader and gets no writes, so no fetch request lists it again.
    harness.until(() => cluster.image.topic("quiet")!.partitions[0]!.isr.includes(node.id), 10_000);
  },
  60_000,
);
