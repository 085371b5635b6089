/**
 * The tiered topic of a simulation run. During fault injection, the object store is sometimes slow or fails.
 * Afterwards an operator makes one mistake.
 *
 * Invariants:
 *  OnlyAskedDeletions   an object is deleted only below a DeleteRecords offset, or if its records have another copy
 *  OnlyTheOwnerWrites   a clone changes nothing in the store, and no segment goes to a wrong store
 *  OriginalStays        a copy of a node, or an empty cluster with its ID, displaces no running node
 *  HistoryIsServed      in the end every acknowledged record can be read, and copying goes on
 */
import { RECOVERY_POINT_FILE, formatOffsetCheckpoint } from "../../../engine/storage/log/checkpoint_file.ts";
import { JOURNAL_DIRECTORY } from "../../../engine/storage/log/directory_names.ts";
import { readForeignCheckpoint } from "../../../engine/storage/log/foreign_checkpoints.ts";
import { partitionRecord } from "../../../engine/cluster/metadata/image_records.ts";
import { newPartition } from "../../../engine/cluster/metadata/plans/placement.ts";
import type { MetadataRecord } from "../../../engine/cluster/metadata/records.ts";
import { topicConfigRecord } from "../../../engine/cluster/metadata/configs/topic_configs.ts";
import { batchesIn } from "../../../engine/core/model/batch_run.ts";
import { REMOTE_METADATA_TOPIC } from "../../../engine/core/model/topic_name.ts";
import { SimulatedBucket } from "../../support/simulated/objects_simulated.ts";
import { Chance } from "../../support/chance.ts";
import { DATA_DIR } from "../../support/log_harness.ts";
import { configure, reassign } from "../actors/admin.ts";
import type { Caller } from "../actors/caller.ts";
import { Double } from "../doubles.ts";
import { Violation } from "../history.ts";
import { Housekeeper, TIERED_TOPIC } from "../actors/housekeeper.ts";
import type { HousekeeperOptions } from "../actors/housekeeper.ts";
import type { ScenarioClient } from "../actors/more_clients.ts";
import type { WholeCluster } from "../whole_cluster.ts";
import type { WholeNode } from "../whole_node.ts";
import { TIERING, isOfSegment } from "./settings.ts";

export const SCENARIO_TIERING = { ...TIERING, "remote.log.manager.task.interval.ms": "1000" };

export interface ScenarioTierOptions extends Omit<HousekeeperOptions, "isTiered" | "policy"> {
  readonly cluster: WholeCluster;
  readonly tell: (line: string) => void;
  readonly failed: (error: unknown) => void;
  /** Runs one event, and throws any recorded failure. */
  readonly step: () => void;
  /** Every node runs, and every replica is in sync. */
  readonly isAtRest: () => boolean;
  readonly endsInDamage: boolean;
}

const WAIT_MS_MAX = 90_000;
const MISTAKE_MS = 3_000;

export class ScenarioTier {
  readonly client: ScenarioClient;
  readonly #options: ScenarioTierOptions;
  readonly #cluster: WholeCluster;
  readonly #caller: Caller;
  readonly #keeper: Housekeeper;
  readonly #chance: Chance;
  #isCalm = false;
  #isCloneRunning = false;

  constructor(options: ScenarioTierOptions) {
    const { bucket, seed } = options.cluster.world;
    [this.#options, this.#cluster, this.#caller] = [options, options.cluster, options.caller];
    const chance = (this.#chance = new Chance(Bun.hash.xxHash32(`${seed} tier`)));
    this.#keeper = new Housekeeper({ ...options, policy: "delete", isTiered: true });
    this.client = { name: "tiered keeper", act: (each) => this.#keeper.act(each) };
    bucket.onStep = ({ isDone, key, operation }) => {
      if (this.#isCloneRunning && (operation === "put" || operation === "remove"))
        options.failed(new Violation(`a clone calls ${operation} ${key}`));
      if (operation === "remove" && !isDone) this.#checkDeletion(key);
      return this.#isCalm ? 1 : chance.is(0.01) ? "fail" : chance.is(0.01) ? 1_000 : chance.one([1, 1, 10]);
    };
  }

  /** Makes the operator's mistake and checks all records. Called after the rest of the run has finished. */
  end(): void {
    this.#isCalm = true;
    if (this.#cluster.image.topic(TIERED_TOPIC) === undefined)
      this.#wait("a tiered topic", this.#keeper.act(this.#chance));
    this.#until("rest", this.#options.isAtRest);
    this.#wait("a deletion", this.#keeper.repeatFailedDeletion());
    if (this.#options.endsInDamage) this.#takeOverIfOwnerIsLost();
    this.#offload();
    const [name, make] = this.#chance.one(
      Object.entries({
        "a partition's directory is lost": () => this.#loseDirectory(),
        "the catalog is an old one": () => this.#rewindCatalog(),
        "the catalog is deleted, or gets more partitions": () => this.#alterCatalog(),
        "the leader gets a wrong store": () => this.#mistypeStore(),
        "a clone runs": () => this.#runClone(),
        "a copy of the leader runs": () => this.#runBeside(this.#copyOf(this.#leader!)),
        "an old copy of a node runs": () => this.#runOldCopy(),
        "an empty cluster with the same ID runs": () => this.#runOutsider(),
      }),
    );
    this.#options.tell(name);
    make();
    this.#offload();
    this.#wait("every tiered record", this.#keeper.checkAll());
  }

  get #state() {
    return this.#cluster.image.topic(TIERED_TOPIC)!.partitions[0]!;
  }

  get #leader(): WholeNode | undefined {
    return this.#cluster.nodes[this.#state.leader - 1];
  }

  get #log() {
    return this.#leader?.store?.partitions.find(TIERED_TOPIC, 0)?.log;
  }

  #checkDeletion(key: string): void {
    const { objects } = this.#cluster.world.bucket;
    const rangeOf = (name: string) => JSON.parse(Buffer.from(objects.get(name)!).toString()).remoteLogSegmentMetadata;
    const manifest = key.replace(/\.[^.]+$/, ".rsm-manifest");
    if (!isOfSegment(key) || !objects.has(manifest)) return;
    const others = [...objects.keys()]
      .filter((each) => each !== manifest && each.endsWith(".rsm-manifest"))
      .map(rangeOf);
    const localStarts = this.#cluster.nodes.map(
      ({ store }) => store?.partitions.openedAt(TIERED_TOPIC, 0)?.log.localStartOffset ?? 0,
    );
    const { endOffset, startOffset } = rangeOf(manifest);
    for (
      let offset = Math.max(startOffset, this.#keeper.deletableBelow);
      offset <= endOffset && offset < Math.max(...localStarts);
      offset++
    ) {
      if (others.some((other) => other.startOffset <= offset && offset <= other.endOffset)) continue;
      return this.#options.failed(new Violation(`${key} is deleted with the only copy of offset ${offset}`));
    }
  }

  /** A run may replace the first owner's disk before it confirms another node. The others then need --take-over. */
  #takeOverIfOwnerIsLost(): void {
    const { nodes } = this.#cluster;
    const allAsk = () =>
      nodes.every(({ store }) =>
        store?.problems.list(10).problems.some(({ reason }) => reason.startsWith("this data directory is new")),
      );
    this.#produce();
    this.#until("an owner", () => this.#log?.sealedSegments.length === 0 || allAsk());
    if (!allAsk()) return;
    this.#options.tell("a node is told to take over");
    this.#restart([nodes[0]!], (node) => this.#cluster.reconfigure(node, { "rsm.config.take.over": "true" }));
    this.#cluster.reconfigure(nodes[0]!, {});
  }

  #offload(): void {
    this.#until("rest", this.#options.isAtRest);
    this.#produce();
    this.#until("all sealed segments in the store", () => this.#log?.sealedSegments.length === 0);
  }

  #produce(): void {
    for (let left = 5; left > 0; left--) this.#wait("a response", this.#keeper.produce(this.#chance));
  }

  #loseDirectory(): void {
    const { id } = this.#leader!;
    if (this.#chance.is(0.6)) {
      this.#wait("a reassignment", reassign(this.#caller, TIERED_TOPIC, 0, [id]));
      this.#until("one replica", () => this.#state.replicas.length === 1 && this.#log?.sealedSegments.length === 0);
    }
    if (this.#state.replicas.length === 1) this.#keeper.forgetFrom(this.#log!.activeBaseOffset);
    this.#restart([this.#leader!], ({ disk }) => disk.removeTree(`${DATA_DIR}/${TIERED_TOPIC}-0`));
  }

  /** Simulates a restore from backups that were taken at different times. */
  #rewindCatalog(): void {
    const kept = this.#chance.below(8);
    this.#restart(this.#cluster.nodes, ({ disk }) => {
      for (const name of disk.list(DATA_DIR)) {
        const path = `${DATA_DIR}/${name}`;
        if (/^replication-offset|cleanshutdown/.test(name)) disk.remove(path);
        if (name === RECOVERY_POINT_FILE) {
          // A restore writes the recovery points. Without its own, a compacted replica takes gaps for lost segments.
          const points = readForeignCheckpoint(disk, path);
          const ofCatalog = points.filter(({ topic }) => topic === REMOTE_METADATA_TOPIC);
          for (const { partition, topic } of ofCatalog) points.delete(topic, partition);
          disk.replaceFile(path, formatOffsetCheckpoint(points));
        }
        if (name === JOURNAL_DIRECTORY) disk.removeTree(path); // a stop after a full disk may have left it
        if (!name.startsWith(REMOTE_METADATA_TOPIC)) continue;
        for (const file of disk.list(path).filter((each) => /^\d/.test(each))) {
          const bytes = disk.readAll(`${path}/${file}`)!;
          if (!/^0+\.log$/.test(file)) disk.remove(`${path}/${file}`);
          else disk.replaceFile(`${path}/${file}`, bytes.slice(0, [...batchesIn(bytes, 0, bytes.length)][kept]?.start));
        }
      }
    });
  }

  /** Deletes the catalog topic or adds partitions to it. A Kafka controller allows both. */
  #alterCatalog(): void {
    const { image } = this.#cluster;
    const { id: topicId, partitions } = image.topic(REMOTE_METADATA_TOPIC)!;
    const added = [0, 1, 2].map((more) =>
      partitionRecord(topicId, partitions.length + more, newPartition(image, [1, 2, 3]), image.metadataVersion),
    );
    this.#wait(
      "the controller",
      commit(this.#cluster, this.#chance.is(0.5) ? added : [{ kind: "removeTopic", version: 0, value: { topicId } }]),
    );
  }

  #mistypeStore(): void {
    const wrong = new SimulatedBucket();
    const nodes = [this.#leader!];
    this.#restart(nodes, (node) => (node.bucket = wrong));
    this.#produce();
    this.#wait("time", this.#caller.pause(MISTAKE_MS));
    if (wrong.objects.size > 0) throw new Violation(`the wrong store got ${[...wrong.objects.keys()].join()}`);
    this.#restart(nodes, (node) => (node.bucket = this.#cluster.world.bucket));
  }

  #runClone(): void {
    const { objects } = this.#cluster.world.bucket;
    const { id: topicId } = this.#cluster.image.topic(TIERED_TOPIC)!;
    const kind = this.#chance.one(["files", "snapshot"] as const);
    const clone = this.#cluster.clone(kind);
    if (kind === "snapshot") {
      // A snapshot is indistinguishable from its original until the original changes something.
      this.#wait("a config", configure(this.#caller, TIERED_TOPIC, "segment.ms", "123456"));
      this.#until("the topic's note", () =>
        Buffer.from(objects.get(`millrace/topics/${topicId}.json`) ?? []).includes("123456"),
      );
    }
    this.#isCloneRunning = true;
    clone.startAll();
    const expire = topicConfigRecord(TIERED_TOPIC, topicId, "retention.ms", "1");
    clone.world.wait(
      commit(clone, [this.#chance.is(0.5) ? expire : { kind: "removeTopic", version: 0, value: { topicId } }]),
    );
    clone.world.time.advance(MISTAKE_MS);
    this.#isCloneRunning = false;
  }

  #copyOf(node: WholeNode): Double {
    const copy = new Double(this.#cluster, node, { keepsAddresses: this.#chance.is(0.3) });
    copy.copyDiskOf(node, this.#chance.one(["files", "snapshot"] as const));
    return copy;
  }

  #runOldCopy(): void {
    const node = this.#chance.one(this.#cluster.machines);
    const copy = this.#copyOf(node);
    this.#restart([node], () => {});
    this.#offload();
    this.#runBeside(copy);
  }

  #runOutsider(): void {
    const outsider = Double.outsider(this.#cluster, 1);
    this.#wait("the empty cluster", outsider.start());
    this.#runBeside(outsider);
  }

  #runBeside(double: Double): void {
    this.#until("rest", this.#options.isAtRest);
    const holders = () => {
      const { brokers, controllers } = this.#cluster.image;
      // Two nodes' images can list the same registrations in different orders.
      const all = [...brokers, ...controllers].map(([id, { incarnationId }]) => `${id} ${incarnationId}`);
      return all.toSorted().join();
    };
    // A controller registers shortly after its start.
    this.#wait("time", this.#caller.pause(MISTAKE_MS));
    const before = holders();
    void double.start();
    this.#produce();
    this.#wait("time", this.#caller.pause(MISTAKE_MS));
    double.retire();
    if (holders() !== before) throw new Violation(`${double.name} has taken the place of node ${double.id}`);
  }

  #restart(nodes: readonly WholeNode[], meanwhile: (node: WholeNode) => unknown): void {
    this.#until("rest", this.#options.isAtRest);
    this.#wait("a stop", Promise.all(nodes.map((node) => node.stop())));
    for (const node of nodes) meanwhile(node);
    for (const node of nodes) void node.start();
    this.#until("rest after a start", this.#options.isAtRest);
  }

  #wait(what: string, work: Promise<unknown>): void {
    let isDone = false;
    work.then(() => (isDone = true), this.#options.failed);
    this.#until(what, () => isDone);
  }

  #until(what: string, isSo: () => boolean): void {
    const { time } = this.#cluster.world;
    for (const endMs = time.nowMs + WAIT_MS_MAX; !isSo();) {
      // While all nodes are stopped, no other event would advance the time.
      time.after(20, () => {});
      for (const lookMs = time.nowMs + 20; time.nowMs < lookMs;) this.#options.step();
      if (time.nowMs < endMs) continue;
      const problems = this.#cluster.nodes.flatMap(
        ({ name, store }) => store?.problems.list(3).problems.map(({ reason }) => `${name}: ${reason}`) ?? [],
      );
      throw new Violation(`waited in vain for ${what}; ${problems.join("; ")}`);
    }
  }
}

function commit({ active }: WholeCluster, records: readonly MetadataRecord[]): Promise<unknown> {
  return active!.controller!.role.require().change(() => ({ records, results: [] }));
}
