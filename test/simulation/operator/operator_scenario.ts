/**
 * An operator's mistakes, chosen by one seed. Invariants:
 *
 *  OneHistory   a node that acknowledges a write has all earlier ones, and none of another cluster
 *  KeepsBytes   a node that refuses to run still has every batch that it had
 *  Undoable     when the mistake is undone, all nodes serve everything that was acknowledged
 */
import { validBatchesIn } from "../../../engine/cluster/raft/log/log_damage.ts";
import { Chance } from "../../support/chance.ts";
import { Violation } from "../history.ts";
import { World } from "../world.ts";
import { KINDS, Site } from "./site.ts";
import type { Voter } from "./site.ts";
import { requireNoErrors } from "../../support/check_errors.ts";

const THREE = [1, 2, 3];
const MISTAKES_A_SCENARIO = 3;
const SHORT_LOG = {
  "metadata.log.max.record.bytes.between.snapshots": "2000",
  "metadata.max.retention.bytes": "1",
  "metadata.log.segment.ms": "1000",
};

export class OperatorScenario {
  readonly site: Site;
  readonly #chance: Chance;
  readonly #world: World;
  /** Paths of damaged files. Harmless damage may remain, for example in a snapshot that the node does not read. */
  readonly #damaged: string[] = [];

  constructor(seed: number) {
    this.#chance = new Chance(seed);
    this.#world = new World(seed);
    this.site = new Site(this.#world, KINDS[seed % KINDS.length]!, "ours", THREE);
    if (this.site.kind !== "znodes" && this.#chance.is(0.5)) this.site.settings = SHORT_LOG;
  }

  /** Throws Violation. */
  run(): void {
    const { site } = this;
    const chance = this.#chance;
    if (chance.is(0.5)) this.#growFromOne();
    this.#startInAnyOrder(THREE);
    site.serve(...THREE);
    const mistakes: Record<string, (victim: Voter) => void> = {
      "an empty disk": (victim) => this.#afterOutage(victim, () => victim.wipe()),
      "a deleted log folder": (victim) =>
        this.#afterOutage(victim, () => victim.replaceFiles(new Map(), victim.folder)),
      "a damaged log": (victim) => this.#afterOutage(victim, () => this.#damage(victim)),
      "a cloned directory": (victim) =>
        this.#afterOutage(victim, () => this.#copy(site.at(chance.one(othersOf(victim))), victim)),
      "another cluster's directory": (victim) =>
        this.#afterOutage(victim, () => this.#copy(this.#outsider(victim.id), victim)),
      "edited voters": (victim) =>
        this.#afterOutage(
          victim,
          () => (victim.voterIds = [1, 2, 3, 4].filter((id) => id === victim.id || chance.is(0.5))),
        ),
      "an old directory": (victim) => this.#bringBackOld(victim),
      "no mistake: a resize": (victim) => this.#resize(chance.one([[1, 2, 3, 4], othersOf(victim)])),
    };
    for (let count = 0; count < MISTAKES_A_SCENARIO; count++) {
      const name = chance.one(Object.keys(mistakes));
      const victim = site.at(chance.one(THREE));
      site.note(`== ${name} on ${victim.name}`);
      mistakes[name]!(victim);
      site.serve(...THREE);
    }
    site.killAll();
    const errors = THREE.map((id) => site.at(id)).flatMap((voter) =>
      voter.checkErrors(voter.folder.replace(/\/[^/]+$/, "")),
    );
    requireNoErrors(errors.filter((line) => !this.#damaged.some((path) => line.includes(path))));
  }

  /** Two empty nodes that start first cannot know of the old node, so they bootstrap a separate cluster. */
  #growFromOne(): void {
    const { site } = this;
    const old = this.site.at(1);
    site.configure([1]);
    this.#work([1]);
    if (this.#chance.is(0.5)) {
      this.#end(old);
      this.#mistake(old, () => this.#damage(old), [1]);
      this.#work([1]);
    }
    this.#end(old);
    site.configure(THREE);
    if (this.#chance.is(0.5)) {
      const newcomers = [site.at(2), site.at(3)];
      for (const voter of newcomers) void voter.start();
      site.until(() => newcomers.some((voter) => voter.write("theirs-0")), "the new nodes found nothing");
      void old.start();
      site.until(() => old.refusal !== null, "the old node does not refuse");
      site.killAll();
      for (const voter of newcomers) voter.wipe();
      site.configure([1]);
      this.#work([1]);
      this.#end(old);
      site.configure(THREE);
    }
    void old.start();
  }

  /** One other node may have missed the last writes, so that the victim's vote would elect it. */
  #afterOutage(victim: Voter, mistake: () => unknown): void {
    const lagging = this.#chance.is(0.7) ? this.#chance.one(othersOf(victim)) : null;
    if (lagging !== null) this.#end(this.site.at(lagging));
    this.#work(THREE.filter((id) => id !== lagging));
    for (const voter of this.site.voters) if (voter === victim || this.#chance.is(0.8)) this.#end(voter);
    this.#mistake(victim, mistake, THREE);
  }

  /** No node lags here, because an old directory plus a lagging node looks just like a quorum that was down. */
  #bringBackOld(victim: Voter): void {
    this.#end(victim);
    const old = victim.files();
    this.#work(THREE);
    for (const voter of this.site.voters) this.#end(voter);
    this.#mistake(victim, () => victim.replaceFiles(old), THREE);
  }

  #mistake(victim: Voter, make: () => unknown, ids: readonly number[]): void {
    const right = victim.files();
    make();
    const batches = batchesOf(victim);
    this.#startInAnyOrder(ids);
    const { site } = this;
    const hasJoined = () => victim.names.includes(site.acknowledged.at(-1)!);
    if (ids.length > 1) site.serve(...othersOf(victim));
    site.until(
      () => victim.refusal !== null || hasJoined() || victim.voterIds !== site.at(4).voterIds,
      `${victim.name} neither joins nor refuses`,
    );
    if (victim.refusal !== null && !batches.isSubsetOf(batchesOf(victim)))
      throw new Violation(`${victim.name} has refused, and lost batches`);
    if (victim.voterIds !== site.at(4).voterIds) this.#end(victim);
    else if (victim.refusal !== null) victim.replaceFiles(right);
    site.configure(ids);
  }

  /** Changes the voter set to `ids` and back, each time with a rolling restart. */
  #resize(ids: readonly number[]): void {
    const { site } = this;
    for (const next of [ids, THREE]) {
      site.configure(next);
      for (const voter of site.voters.filter(({ id }) => !next.includes(id))) {
        this.#end(voter);
        voter.wipe();
      }
      for (const id of next) {
        this.#end(site.at(id));
        this.#startInAnyOrder([id]);
      }
      site.serve(...next);
    }
  }

  #copy(from: Voter, to: Voter): void {
    const path = this.#chance.one([undefined, to.folder]);
    to.replaceFiles(from.files(path), path);
  }

  #outsider(id: number): Voter {
    const other = new Site(this.#world, this.site.kind, `other${this.site.lines.length}x`, THREE);
    other.settings = this.site.settings;
    // The other cluster's epoch and offset may be lower or higher than this one's.
    for (let count = this.#chance.below(3); count >= 0; count--) {
      other.serve(...THREE);
      for (const voter of other.voters) this.#end(voter);
    }
    return other.at(id);
  }

  #damage(victim: Voter): void {
    const chance = this.#chance;
    const files = [...victim.files(victim.folder)].filter(
      ([path, { length }]) =>
        length > 0 &&
        /(\d\.log|\d\.checkpoint|quorum-history|committed-offset)$/.test(path) &&
        !path.includes("set-aside"),
    );
    const [path, bytes] = chance.one([...files, ...files.filter(([each]) => each.endsWith(".log"))]);
    const at = chance.below(bytes.findLastIndex((byte) => byte !== 0) + 1);
    const damages: Record<string, () => unknown> = {
      "a flipped bit": () => victim.disk.flip(path, at, 1 << chance.below(8)),
      "a flipped bit in a header": () =>
        victim.disk.flip(
          path,
          (chance.one([bytes, ...validBatchesIn(bytes)]).byteOffset + chance.below(21)) % bytes.length,
          1 << chance.below(8),
        ),
      "a zeroed sector": () => victim.disk.install(path, bytes.fill(0, at - (at % 512), at - (at % 512) + 512)),
      "a truncation": () => victim.disk.install(path, bytes.subarray(0, at)),
      "a deletion": () => victim.disk.remove(path),
    };
    const name = chance.one(Object.keys(damages));
    this.site.note(`${name} in ${path} at ${at}`);
    damages[name]!();
    this.#damaged.push(path);
    victim.disk.settle();
  }

  #work(ids: readonly number[]): void {
    for (let count = this.#chance.below(5); count >= 0; count--) this.site.serve(...ids);
  }

  /** Attempts a write on every voter after each start. */
  #startInAnyOrder(ids: readonly number[]): void {
    const left = [...ids];
    while (left.length > 0) {
      void this.site.at(left.splice(this.#chance.below(left.length), 1)[0]!).start();
      this.#world.time.advance(this.#chance.one([0, 30, 500, 6_000]));
      for (const voter of this.site.voters) this.site.write(voter);
    }
  }

  #end(voter: Voter): void {
    if (this.#chance.is(0.5)) voter.kill();
    else this.#world.wait(voter.stop());
  }
}

function othersOf({ id }: Voter): number[] {
  return THREE.filter((other) => other !== id);
}

function batchesOf(voter: Voter): Set<string> {
  const files = [...voter.files(voter.folder)].filter(([path]) => !path.endsWith(".deleted"));
  // The key omits the offset and the epoch, which recovery may repair.
  return new Set(
    files.flatMap(([, bytes]) => Array.from(validBatchesIn(bytes), (batch) => batch.subarray(16, 40).toHex())),
  );
}
