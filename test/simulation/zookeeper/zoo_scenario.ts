/** Three ZooKeeper servers and their clients on simulated machines, under faults that one seed chooses. */
import { assert } from "../../../engine/core/base/assert.ts";
import type { Node } from "../../../engine/node/node.ts";
import { startNode } from "../../../engine/node/start_node.ts";
import { readZooConfig } from "../../../engine/zookeeper/zoo_cfg.ts";
import { Chance } from "../../support/chance.ts";
import { DATA_DIR } from "../../support/log_harness.ts";
import { Machine } from "../machine.ts";
import { World } from "../world.ts";
import { CLIENT_PORT, Findings, SERVERS, ZooActor } from "./zoo_actor.ts";

const CLIENTS = 4;
const FAULTS = 25;

export class ZooMachine extends Machine {
  node: Node | null = null;

  async start(): Promise<void> {
    const { at, isAlive, parts } = this.begin();
    const { disk } = this;
    const net = at(this.name);
    const settings = new Map([
      ["dataDir", DATA_DIR],
      ["clientPort", String(CLIENT_PORT)],
      ["tickTime", "2000"],
      ...SERVERS.map((name, index) => [`server.${index + 1}`, `${name}:2888:3888`] as const),
    ]);
    const platform = { ...parts, hostName: this.name, diskOf: () => disk, netOf: () => net, dialerOf: () => net };
    const node = await startNode(platform, {
      zookeeper: readZooConfig(settings, () => String(this.id)),
      logger: parts.logger,
    });
    this.node = node;
    void node.ended.then((end) => assert(!isAlive(), `${this.name} has failed: ${Bun.inspect(end)}`));
  }

  async stop(): Promise<void> {
    await this.node!.stop();
    this.world.network.kill(this.name);
    this.gone();
  }
}

export function zooScenario(seed: number): Findings {
  const world = new World(seed);
  const chance = new Chance(seed);
  const findings = new Findings();
  const { network, time } = world;
  const machines = SERVERS.map((name, at) => new ZooMachine(world, at + 1, [name], { syncMsMax: 20 }));
  const startAll = () => {
    for (const machine of machines.filter(({ isUp }) => !isUp)) {
      machine.powerOn();
      world.wait(machine.start());
    }
  };
  const part = (one: string, others: readonly string[]) =>
    others.forEach((other) => (network.cut(one, other), network.cut(other, one)));
  startAll();
  const actors = Array.from({ length: CLIENTS }, (_, at) => new ZooActor(world, `client${at}`, findings));
  const working = Promise.all(actors.map((actor) => actor.work()));
  // Isolates the lock holder's server, and then the holder, so that it does not see its connection close.
  const strandHolder = () => {
    const holder = actors.find(({ name }) => name === findings.holder) ?? actors[0]!;
    part(
      holder.server,
      SERVERS.filter((name) => name !== holder.server),
    );
    time.advance(chance.below(4_000));
    part(holder.name, SERVERS);
  };
  for (let count = 0; count < FAULTS; count++) {
    const machine = chance.one(machines);
    const others = SERVERS.filter((name) => name !== machine.name);
    const ms = 100 + chance.below(8_000);
    if (chance.is(0.25)) strandHolder();
    else
      chance.one([
        () => machine.kill(),
        () => machine.powerOff(chance),
        () => machines.forEach((each) => each.powerOff(chance)),
        () => world.wait(machine.stop()),
        () => machine.freeze(ms),
        () => machine.stallDisk(ms, chance.one(["syncs", "everything"] as const)),
        () => machine.jumpClock(chance.below(2_000_000) - 1_000_000),
        () => network.cut(machine.name, chance.one(others)),
        () => network.resetConnections(machine.name, chance.one(others)),
        () => network.holdConnections(machine.name, chance.one(others), ms),
        () => part(machine.name, others),
      ])();
    time.advance(ms);
    network.mendAll();
    startAll();
    time.advance(chance.below(3_000));
  }
  time.advance(15_000);
  const before = findings.writes;
  time.advance(20_000);
  findings.require(findings.writes > before, "nothing is written after the faults have ended");
  for (const actor of actors) actor.isOver = true;
  world.wait(working);
  time.advance(30_000);
  const [first, ...others] = machines.map(({ node }) => [
    node!.znodes!.service!.state.sessions,
    [...node!.znodes!.service!.state.tree.frozen()],
  ]);
  findings.require(
    others.every((other) => Bun.deepEquals(other, first)),
    "the servers' trees differ",
  );
  findings.require(machines[0]!.node!.znodes!.service!.state.sessions.size === 0, "a session outlives its client");
  const errors = machines.flatMap((machine) => machine.checkErrors(`${DATA_DIR}/millrace`));
  findings.require(errors.length === 0, `millrace check reports: ${errors.join("\n")}`);
  return findings;
}
