/** A broker whose configuration names only one of the controllers. */
import { expect, spyOn, test } from "bun:test";
import { WholeHarness } from "../whole_harness.ts";
import type { WholeNode } from "../whole_node.ts";

const SOON_MS = 10_000;

function addressOf({ identity }: WholeNode): string {
  return `${identity.controllerHost}:9093`;
}

function configure({ cluster }: WholeHarness, server: string): void {
  const servers = { "controller.quorum.voters": "", "controller.quorum.bootstrap.servers": server };
  cluster.reconfigure(cluster.nodes[0]!, servers);
}

/** Its broker is configured with the active controller alone. */
function started(hasChangeableVoters: boolean): WholeHarness {
  const harness = new WholeHarness({ brokers: 1, controllers: 3, isApart: true, hasChangeableVoters });
  const { cluster, world } = harness;
  harness.until(() => cluster.image.controllers.size === 3 && cluster.whatIsMissing() === "");
  world.wait(cluster.nodes[0]!.stop());
  configure(harness, addressOf(cluster.active!));
  world.wait(cluster.nodes[0]!.start());
  return harness;
}

function expectFollowing(harness: WholeHarness, dead: WholeNode): void {
  const { cluster } = harness;
  harness.until(() => cluster.active !== undefined && cluster.active !== dead, SOON_MS);
  const epoch = cluster.active!.quorum!.epoch;
  harness.until(() => cluster.nodes[0]!.store?.image.position.epoch === epoch, SOON_MS);
  harness.until(() => cluster.nodes[0]!.isRunning && !cluster.image.brokers.get(1)!.fenced, SOON_MS);
}

test.each([true, false])("it finds the successor of that controller (dynamic voters: %p)", (isDynamic) => {
  const harness = started(isDynamic);
  const dead = harness.cluster.active!;
  dead.kill();
  expectFollowing(harness, dead);
});

test.each([true, false])("it restarts while that controller is down (dynamic voters: %p)", (isDynamic) => {
  const harness = started(isDynamic);
  const broker = harness.cluster.nodes[0]!;
  const dead = harness.cluster.active!;
  broker.kill();
  dead.kill();
  void broker.start();
  expectFollowing(harness, dead);
});

test("a directory that is configured for other controllers does not return to those in its log", () => {
  const harness = started(true);
  const { cluster, world } = harness;
  world.wait(cluster.nodes[0]!.stop());
  const { epoch } = cluster.image.brokers.get(1)!;
  configure(harness, "elsewhere:9093");
  void cluster.nodes[0]!.start();
  world.time.advance(SOON_MS);
  expect(cluster.image.brokers.get(1)).toMatchObject({ epoch, fenced: true });
});

test("a running broker outlasts another cluster's controller at its configured address", () => {
  const harness = started(true);
  const { cluster, world } = harness;
  const dead = cluster.active!;
  const outsider = cluster.controllers.find((node) => node !== dead)!;
  const { requests } = outsider.quorum!;
  const fetch = requests.fetch.bind(requests);
  let refusals = 0;
  // Only the broker's probes come without a replica ID and a question.
  spyOn(requests, "fetch").mockImplementation((request, version) => {
    const isProbe = request.replicaState.replicaId < 0 && request.askedId < 0 && refusals < 2;
    if (isProbe) refusals++;
    return fetch(isProbe ? { ...request, clusterId: "other" } : request, version);
  });
  world.network.misdirect(dead.identity.controllerHost!, outsider.identity.controllerHost!, ["n1"]);
  dead.kill();
  expectFollowing(harness, dead);
  expect(refusals).toBe(2);
});
