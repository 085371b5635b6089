/** A cluster client that caches leaders and coordinators, and times out on unresponsive brokers. */
import { Client } from "../../../engine/cluster/client/client.ts";
import type { Call } from "../../../engine/cluster/client/client.ts";
import type { Cancel } from "../../../engine/io/clock.ts";
import { SimulatedClock } from "../../support/simulated/time_simulated.ts";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import { metadataRequest, metadataResponse } from "../../../engine/core/wire/api/03_metadata.ts";
import { findCoordinatorRequest, findCoordinatorResponse } from "../../../engine/core/wire/api/10_find_coordinator.ts";
import type { Fields, InputOfFields, ValueOfFields } from "../../../engine/core/wire/schema.ts";
import { NOW } from "../../support/log_harness.ts";
import { PORT } from "../world.ts";
import type { World } from "../world.ts";

const METADATA = { request: metadataRequest, response: metadataResponse } as const;
const FIND_COORDINATOR = { request: findCoordinatorRequest, response: findCoordinatorResponse } as const;
const CALL_MS_MAX = 2_000;
const AGAIN_MS = 100;

export type CoordinatorKind = "group" | "transaction";

/** No response arrived in time, so the request may or may not have taken effect. */
export class NoResponse extends Error {}

/** Supplies timers and connections to a Caller that runs outside a simulated world. */
export interface Surroundings {
  /** Index of the host that is contacted first. */
  readonly first: number;
  after(ms: number, then: () => void): Cancel;
  connect(host: string): Promise<Client>;
}

function surroundingsIn(world: World, name: string, hosts: number): Surroundings {
  return {
    first: world.random(`${name} begins`).below(hosts),
    after: (ms, then) => world.time.after(ms, then),
    connect: (host) =>
      Client.connect({
        host,
        port: PORT,
        clientId: name,
        clock: new SimulatedClock(world.time, NOW),
        dialer: world.network.host(name),
      }),
  };
}

export class Caller {
  readonly name: string;
  readonly #around: Surroundings;
  readonly #hosts: readonly string[];
  readonly #clients = new Map<string, Promise<Client>>();
  readonly #leaders = new Map<string, string>();
  readonly #epochs = new Map<string, number>();
  /** Keyed by topic ID, because the epochs of a recreated topic start over. */
  readonly #latestEpochs = new Map<string, number>();
  readonly #requiredEpochs = new Map<string, number>();
  readonly #coordinators = new Map<string, string>();
  #next = 0;

  constructor(world: World | Surroundings, name: string, hosts: readonly string[]) {
    this.#around = "first" in world ? world : surroundingsIn(world, name, hosts.length);
    this.name = name;
    this.#hosts = hosts;
    this.#next = this.#around.first;
  }

  pause(ms = AGAIN_MS): Promise<void> {
    return new Promise((resolve) => this.#around.after(ms, resolve));
  }

  async leaderOf(topic: string, partition: number): Promise<string> {
    const key = `${topic}-${partition}`;
    for (;;) {
      const known = this.#leaders.get(key);
      if (known !== undefined) return known;
      const response = await this.anybody(METADATA, { topics: [{ name: topic }] });
      const [found] = response.topics;
      for (const { leaderEpoch, leaderId, partitionIndex } of found?.partitions ?? []) {
        const node = response.brokers.find(({ nodeId }) => nodeId === leaderId);
        if (leaderEpoch < (this.#requiredEpochs.get(`${topic}-${partitionIndex}`) ?? 0)) continue;
        if (node === undefined || !this.#isNews(`${found!.topicId}-${partitionIndex}`, leaderEpoch)) continue;
        this.#leaders.set(`${topic}-${partitionIndex}`, node.host);
        this.#epochs.set(`${topic}-${partitionIndex}`, leaderEpoch);
      }
      if (this.#leaders.has(key)) continue;
      this.#next++; // who has heard less than this client cannot help it
      await this.pause();
    }
  }

  /** Rejects stale leader epochs, which a broker reports while it is cut off from the controller. */
  #isNews(key: string, leaderEpoch: number): boolean {
    if (leaderEpoch < (this.#latestEpochs.get(key) ?? 0)) return false;
    this.#latestEpochs.set(key, leaderEpoch);
    return true;
  }

  /** Returns the epoch of the leader from `leaderOf`. A leader rejects requests with a later epoch than its own. */
  epochOf(topic: string, partition: number): number {
    return this.#epochs.get(`${topic}-${partition}`) ?? -1;
  }

  /** `leaderOf` names no earlier leader from now on. For topics that are never recreated. */
  requireEpoch(topic: string, partition: number, leaderEpoch: number): void {
    if (leaderEpoch <= this.epochOf(topic, partition)) return;
    this.#requiredEpochs.set(`${topic}-${partition}`, leaderEpoch);
    this.forgetLeader(topic, partition);
  }

  forgetLeader(topic: string, partition: number): void {
    this.#leaders.delete(`${topic}-${partition}`);
  }

  /** Makes the next leader lookup use another broker. */
  lookElsewhere(topic: string, partition: number): void {
    this.#next++;
    this.forgetLeader(topic, partition);
  }

  async coordinatorOf(kind: CoordinatorKind, key: string): Promise<string> {
    const name = `${kind} ${key}`;
    for (;;) {
      const known = this.#coordinators.get(name);
      if (known !== undefined) return known;
      const keyType = kind === "group" ? 0 : 1;
      const response = await this.anybody(FIND_COORDINATOR, { keyType, coordinatorKeys: [key] });
      const [found] = response.coordinators;
      if (found!.errorCode === ErrorCode.NONE) this.#coordinators.set(name, found!.host);
      else await this.pause();
    }
  }

  forgetCoordinator(kind: CoordinatorKind, key: string): void {
    this.#coordinators.delete(`${kind} ${key}`);
  }

  /** Tries the brokers in turn until one responds. */
  async anybody<Q extends Fields, S extends Fields>(
    call: Call<Q, S>,
    value: InputOfFields<Q>,
  ): Promise<ValueOfFields<S>> {
    for (;;) {
      const host = this.#hosts[this.#next % this.#hosts.length]!;
      try {
        return await this.ask(host, call, value);
      } catch (error) {
        if (!(error instanceof NoResponse)) throw error;
        this.#next++;
        await this.pause();
      }
    }
  }

  /** Rejects with NoResponse. */
  async ask<Q extends Fields, S extends Fields>(
    host: string,
    call: Call<Q, S>,
    value: InputOfFields<Q>,
    version?: number,
  ): Promise<ValueOfFields<S>> {
    const connecting = this.#clients.get(host) ?? this.#around.connect(host);
    this.#clients.set(host, connecting);
    const late = Promise.withResolvers<never>();
    const cancel = this.#around.after(CALL_MS_MAX, () => late.reject(new NoResponse(`${host} says nothing`)));
    try {
      // A real client does not send a request that it has given up before its connection was made.
      const client = await Promise.race([connecting, late.promise]);
      return await Promise.race([client.call(call, value, version), late.promise]);
    } catch (error) {
      if (this.#clients.get(host) === connecting) this.#clients.delete(host);
      connecting.then(
        (client) => client.close(),
        () => {},
      );
      throw error instanceof NoResponse ? error : new NoResponse(`${host}: ${(error as Error).message}`);
    } finally {
      cancel();
    }
  }

  close(): void {
    for (const connecting of this.#clients.values())
      connecting.then(
        (client) => client.close(),
        () => {},
      );
    this.#clients.clear();
  }
}
