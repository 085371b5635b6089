/** The clients of a random run that use the library's `connect`. */
import type { TopicRecord } from "../../../engine/embed/database/api.ts";
import { Chance } from "../../support/chance.ts";
import { committedRecords } from "../../support/committed_view.ts";
import { createTopic, reassign, someBrokers } from "../actors/admin.ts";
import type { Caller } from "../actors/caller.ts";
import type { ScenarioClient } from "../actors/more_clients.ts";
import { Violation } from "../history.ts";
import type { WholeCluster } from "../whole_cluster.ts";
import { connectIn } from "./connect.ts";
import { KeyHistory } from "./key_history.ts";
import type { Version } from "./key_history.ts";
import { KEYS, LEDGER, LibraryUser, PROJECTION } from "./library_user.ts";
import type { Entry } from "./library_user.ts";

export interface ScenarioLibraryOptions {
  readonly cluster: WholeCluster;
  readonly caller: Caller;
  /** The minimum replica count of a reassignment. */
  readonly replicasMin: number;
  readonly isOver: () => boolean;
  readonly mayBeCorrupt: () => boolean;
  readonly tell: (line: string) => void;
}

const CONFIGS = { "min.insync.replicas": "2", "retention.ms": "-1" };
/** The short one ends calls in the middle of a fault, with outcomes that are unknown. */
const TIMEOUTS_MS: readonly number[] = [2_000, 20_000];
/** A call may be several operations in a row, each with the whole timeout. */
const TIMEOUTS_PER_CALL = 4;
/** A client's longest pause. Short ones cause contention, and cost too much processor time for every run. */
const PAUSES_MS_MAX: readonly number[] = [40, 200, 600];

export class ScenarioLibrary {
  readonly client: ScenarioClient = { name: "library", act: (chance) => this.#act(chance), check: () => this.#check() };
  readonly #options: ScenarioLibraryOptions;
  readonly #history = new KeyHistory();
  /** Two writers, and a reader. Nothing but a lookup tells the reader that a leader has been replaced. */
  readonly #users: LibraryUser[] = [];
  /** The writes that were acknowledged before the last projection began. */
  #projected: readonly number[] = [];

  constructor(options: ScenarioLibraryOptions) {
    this.#options = options;
  }

  /** Before the faults begin. */
  async open(): Promise<void> {
    const { caller, cluster, mayBeCorrupt, tell } = this.#options;
    const { nodes, world } = cluster;
    const replicasFrom = (first: number): number[] => [0, 1, 2].map((at) => 1 + ((first + at) % nodes.length));
    await createTopic(caller, LEDGER, [replicasFrom(0), replicasFrom(1)], CONFIGS);
    await createTopic(caller, PROJECTION, [replicasFrom(2)], CONFIGS);
    while (nodes.some(({ store }) => store?.image.topic(PROJECTION) === undefined)) await caller.pause();
    const hosts = nodes.map(({ name }) => name);
    const open = async (name: string): Promise<LibraryUser> => {
      const timeoutMs = TIMEOUTS_MS[world.random(`${name} timeout`).below(TIMEOUTS_MS.length)]!;
      const limits = { callMsMax: TIMEOUTS_PER_CALL * timeoutMs, nowMs: () => world.time.nowMs };
      const db = await connectIn(world, name, hosts, timeoutMs);
      return LibraryUser.open(db, { name, history: this.#history, ...limits, mayBeCorrupt, tell });
    };
    this.#users.push(...(await Promise.all(["writer1", "writer2", "looker"].map(open))));
  }

  /** For a cluster at rest. Throws Violation. */
  check(): void {
    const ledger = this.#logOf(LEDGER);
    this.#history.check(ledger);
    const copies = Map.groupBy(this.#logOf(PROJECTION), ({ key }) => key);
    for (const key of KEYS) {
      const writes = ledger.flatMap((version) => (version.key === key ? version.write : []));
      const copied = copies.get(key)?.map(({ write }) => write) ?? [];
      const isComplete = !writes.slice(copied.length).some((write) => this.#projected.includes(write));
      if (isComplete && copied.every((write, at) => write === writes[at])) continue;
      throw new Violation(`the projection has the writes ${copied.join()} of ${key}, and the ledger ${writes.join()}`);
    }
  }

  #logOf(topic: string): Version[] {
    const { image, nodes } = this.#options.cluster;
    return image.topic(topic)!.partitions.flatMap(({ leader }, partition) => {
      const records = committedRecords(nodes[leader - 1]!.store!.partitions.find(topic, partition)!);
      return records.map(({ offset, value }) => ({ ...(JSON.parse(value) as Entry), partition, offset }));
    });
  }

  /** Lasts until the other clients are done, so that it takes none of their operations. */
  async #act(chance: Chance): Promise<void> {
    const { caller, isOver } = this.#options;
    const pauseMsMax = chance.one(PAUSES_MS_MAX);
    const repeat = async (step: (own: Chance) => Promise<unknown>): Promise<void> => {
      for (const own = new Chance(chance.below(2 ** 32)); !isOver(); await caller.pause(own.below(pauseMsMax)))
        await step(own);
    };
    const [first, second, reader] = this.#users as [LibraryUser, LibraryUser, LibraryUser];
    const working = Promise.all([
      ...[first, second].map((user) => repeat((own) => this.#write(user, own, pauseMsMax))),
      repeat((own) => reader.get(own.one(KEYS))),
    ]);
    const key = chance.one(KEYS);
    await Promise.all([working, this.#follow(first, chance.is(0.7) ? { key } : { prefix: key[0]! }, working)]);
  }

  #write(user: LibraryUser, chance: Chance, pauseMsMax: number): Promise<unknown> {
    const { caller, cluster, replicasMin } = this.#options;
    const keys = [...KEYS];
    const [one, other, third] = KEYS.map(() => keys.splice(chance.below(keys.length), 1)[0]!) as [
      string,
      string,
      string,
    ];
    const think = (): Promise<void> => caller.pause(chance.below(2 * pauseMsMax));
    const draw = chance.below(100);
    if (draw < 25) return user.appendIfUnchanged(one, think);
    if (draw < 42) return user.append(one);
    if (draw < 68) return user.transfer([one, other], third, think);
    if (draw < 88) return user.project(1 + chance.below(5), think);
    if (draw < 97) return user.read(chance.is(0.5) ? one : undefined);
    return reassign(caller, LEDGER, chance.below(2), someBrokers(chance, cluster.nodes.length, replicasMin));
  }

  /** Ends when `working` has, and the follower has every acknowledged record. */
  async #follow(
    user: LibraryUser,
    filter: { key: string } | { prefix: string },
    working: Promise<unknown>,
  ): Promise<void> {
    const { caller } = this.#options;
    const stop = new AbortController();
    const begin = "key" in filter ? filter.key : filter.prefix;
    let records: TopicRecord<Entry>[] = [];
    const follow = async (): Promise<void> => {
      for (; !stop.signal.aborted; await caller.pause())
        await user.follow({ ...filter, signal: stop.signal }, (records = []));
    };
    const stopAtEnd = async (): Promise<void> => {
      await working;
      const due = this.#acknowledged().filter((id) =>
        this.#history.writes[id]!.keys.some((key) => key.startsWith(begin)),
      );
      while (!due.every((id) => records.some(({ value }) => value.write === id))) await caller.pause();
      stop.abort();
    };
    await Promise.all([follow(), stopAtEnd()]);
  }

  #acknowledged(): number[] {
    return this.#history.writes.flatMap(({ id, outcome }) => (Array.isArray(outcome) ? id : []));
  }

  async #check(): Promise<void> {
    const [writer, , reader] = this.#users as [LibraryUser, LibraryUser, LibraryUser];
    const get = async (key: string): Promise<void> => {
      while ((await reader.get(key)) === undefined) await this.#options.caller.pause();
    };
    await Promise.all(KEYS.map(get));
    while (!(await writer.project(1_000))) await this.#options.caller.pause();
    this.#projected = this.#acknowledged();
  }
}
