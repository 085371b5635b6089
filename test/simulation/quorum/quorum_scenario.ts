/**
 * A seeded simulation in which voters are killed and lose power and links, while the current leader takes writes.
 * Every voter must have all acknowledged writes at the end, and committed histories must never diverge.
 */
import type { MetadataImage } from "../../../engine/cluster/metadata/image.ts";
import { Chance } from "../../support/chance.ts";
import { CLUSTER_ID, Quorum, setting } from "./voters.ts";
import type { VoterNode } from "./voters.ts";
import { checkErrors } from "../../support/check_errors.ts";
import { DATA_DIR } from "../../support/log_harness.ts";

export interface ScenarioOptions {
  readonly seed: number;
  readonly size: number;
  /** The simulated time until all faults end. */
  readonly seconds: number;
}

export interface ScenarioResult {
  /** Null if the run passed. */
  readonly failure: string | null;
  readonly acknowledged: number;
  readonly leaders: number;
  /** The number of voter set changes. */
  readonly changes: number;
}

class Violation extends Error {}

/** Small limits, so that voters have to fetch snapshots from each other. */
const SETTINGS = { snapshotBytes: 3000, retentionBytes: 6000, segmentBytes: 4000 };
const MEND_MS_MAX = 60_000;

export function quorumScenario({ seconds, seed, size }: ScenarioOptions): ScenarioResult {
  const chance = new Chance(seed);
  const syncMsMax = chance.one([0, 10, 40]);
  // A short election timeout produces competing candidates.
  const electionMs = chance.one([300, 1000]);
  const patience = { electionMs, fetchMs: 2 * electionMs };
  const quorum = new Quorum({ seed, size, syncMsMax, settings: SETTINGS, quorum: patience, areFaithful: true });
  const scenario = new Scenario(quorum, chance);
  try {
    scenario.run(seconds);
    return { failure: null, ...scenario.figures };
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    const failure = error instanceof Violation ? error.message : (error.stack ?? error.message);
    return { failure, ...scenario.figures };
  }
}

class Scenario {
  readonly #quorum: Quorum;
  readonly #chance: Chance;
  readonly #acknowledged: string[] = [];
  #next = 0;
  /** The committed state at each observed offset. */
  readonly #past = new Map<number, string>();
  readonly #leaders = new Map<number, number>();
  readonly #down = new Set<VoterNode>();
  #lastEpoch = 0;
  #changes = 0;
  #violation: string | null = null;
  #isMended = false;

  constructor(quorum: Quorum, chance: Chance) {
    this.#quorum = quorum;
    this.#chance = chance;
  }

  get figures() {
    return { acknowledged: this.#acknowledged.length, leaders: this.#leaders.size, changes: this.#changes };
  }

  run(seconds: number): void {
    const { world } = this.#quorum;
    for (const node of this.#quorum.nodes) this.#start(node);
    const endMs = world.time.nowMs + 1000 * seconds;
    while (world.time.nowMs < endMs) {
      this.#write();
      if (this.#chance.is(0.025)) this.#fault();
      if (this.#chance.is(0.03)) this.#exclude(this.#chance.one(this.#quorum.nodes));
      const pauseMs = this.#chance.one([1, 5, 30, 200]);
      const untilMs = world.time.nowMs + pauseMs;
      while (world.time.step(untilMs)) {
        this.#look();
        this.#flickerInElections();
      }
      world.time.advance(untilMs - world.time.nowMs);
    }
    this.#mend();
    // These voters have a metadata log, but no formatted data directory around it.
    const errors = this.#quorum.nodes
      .flatMap(({ disk }) => checkErrors([DATA_DIR], disk.kill()))
      .filter((line) => !line.includes("meta.properties"));
    if (errors.length > 0) throw new Violation(`millrace check reports: ${errors.join("\n")}`);
  }

  #start(node: VoterNode): void {
    node.start();
    this.#down.delete(node);
    node.voter!.onImage((image) => this.#saw(node, image));
    node.voter!.failed.catch((error: Error) => {
      this.#violation ??= `${node.name} gave up: ${error.message}`;
    });
  }

  #write(): void {
    const leading = this.#quorum.nodes.filter(({ led }) => led !== null);
    if (leading.length === 0) return;
    const name = `k${this.#next++}`;
    const written = this.#chance.one(leading).led!.append([setting("x".repeat(this.#chance.below(200)), name)]);
    written.then(
      () => this.#acknowledged.push(name),
      () => {},
    );
  }

  #fault(): void {
    const {
      nodes,
      world: { network },
    } = this.#quorum;
    const chance = this.#chance;
    const node = chance.is(0.5) ? (nodes.find(({ led }) => led !== null) ?? chance.one(nodes)) : chance.one(nodes);
    const other = chance.one(nodes.filter((each) => each !== node));
    if (this.#down.has(node)) return void (chance.is(0.5) && this.#restart(node));
    switch (chance.below(8)) {
      case 0:
        this.#gone(node, () => node.kill());
        break;
      case 1:
        this.#gone(node, () => node.powerOff(this.#choice()));
        break;
      case 2:
        this.#blackout();
        break;
      case 3:
        this.#gone(node, () => node.stop());
        break;
      case 4:
        network.cut(node.name, other.name);
        break;
      case 5:
        for (const each of nodes) {
          network.cut(node.name, each.name);
          network.cut(each.name, node.name);
        }
        break;
      case 6:
        network.resetConnections(node.name, other.name);
        break;
      default:
        network.mendAll();
    }
  }

  /** Runs with odd seeds have a dynamic voter set. A removed voter rejoins automatically. */
  #exclude(node: VoterNode): void {
    const {
      nodes,
      options: { seed = 0 },
      world,
    } = this.#quorum;
    const leader = nodes.find(({ led }) => led !== null);
    if (seed % 2 === 0 || leader === undefined) return;
    const request = { clusterId: CLUSTER_ID, voterId: node.id, voterDirectoryId: node.directoryId };
    const change =
      leader.voter!.kraftVersion === 0
        ? leader.voter!.makeVotersChangeable()
        : Promise.resolve(leader.voter!.requests.removeRaftVoter(request, 0));
    change.then(
      () => this.#changes++,
      () => {},
    );
    world.time.settle();
  }

  /** Power-cycles a machine during an election, so that it may lose a vote that it has just granted. */
  #flickerInElections(): void {
    const { nodes, world } = this.#quorum;
    const epoch = Math.max(...nodes.map((node) => node.epoch));
    if (epoch <= this.#lastEpoch) return;
    this.#lastEpoch = epoch;
    if (!this.#chance.is(0.4)) return;
    const node = this.#chance.one(nodes);
    world.time.after(this.#chance.below(40), () => this.#isMended || this.#flicker(node));
  }

  #flicker(node: VoterNode): void {
    if (this.#down.has(node)) return;
    this.#gone(node, () => node.powerOff(this.#choice()));
    this.#restart(node);
  }

  /** All nodes lose power, and the leader restarts last. */
  #blackout(): void {
    const { nodes } = this.#quorum;
    const leader = nodes.find(({ led }) => led !== null);
    for (const node of nodes) if (!this.#down.has(node)) this.#gone(node, () => node.powerOff(this.#choice()));
    for (const node of nodes) if (node !== leader) this.#restart(node);
  }

  #choice() {
    const half = () => this.#chance.is(0.5);
    return { sector: half, size: half, name: half };
  }

  #gone(node: VoterNode, end: () => void): void {
    this.#down.add(node); // first: a stop takes time, in which a flicker could end the process
    end();
  }

  #restart(node: VoterNode): void {
    this.#quorum.world.network.powerOn(node.name);
    this.#start(node);
  }

  /** Checks that each epoch has one leader, and throws any recorded violation. */
  #look(): void {
    if (this.#violation !== null) throw new Violation(this.#violation);
    for (const node of this.#quorum.nodes) {
      if (node.voter === null || node.voter.leaderId !== node.id) continue;
      const before = this.#leaders.get(node.epoch);
      if (before !== undefined && before !== node.id) {
        throw new Violation(`${before} and ${node.id} lead in epoch ${node.epoch}`);
      }
      this.#leaders.set(node.epoch, node.id);
    }
  }

  /** Checks that the committed state at an offset is the same on every node and never changes. */
  #saw(node: VoterNode, image: MetadataImage): void {
    const { epoch, offset } = image.position;
    const content = `epoch ${epoch}: ${[...image.configs(4, "").keys()].toSorted().join(" ")}`;
    const known = this.#past.get(offset);
    if (known !== undefined && known !== content) {
      this.#violation ??= `two pasts at ${offset}: ${node.name} has ${content}, another had ${known}`;
    }
    this.#past.set(offset, content);
  }

  /** Retries, because leadership may still change while delayed messages arrive. */
  #writeLast(): number {
    for (;;) {
      const written = this.#quorum.leader(MEND_MS_MAX).led!.append([setting("", "last")]);
      const offset = this.#quorum.world.wait(
        written.then(
          ({ position }) => position.offset,
          () => null,
        ),
        MEND_MS_MAX,
      );
      if (offset !== null) return offset;
    }
  }

  #mend(): void {
    const { nodes, world } = this.#quorum;
    this.#isMended = true;
    world.network.mendAll();
    for (const node of [...this.#down]) this.#restart(node);
    const offset = this.#writeLast();
    this.#quorum.until(() => nodes.every(({ image }) => image.position.offset >= offset), "all catch up", MEND_MS_MAX);
    this.#look();
    for (const { image, name } of nodes) {
      const configs = image.configs(4, "");
      const lost = this.#acknowledged.filter((each) => !configs.has(each));
      if (lost.length > 0) throw new Violation(`${name} has lost ${lost.length} of what was acknowledged: ${lost[0]}`);
    }
  }
}
