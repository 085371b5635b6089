/**
 * A seeded simulation of time, a network, and nodes with their own disks. Two worlds with the same seed and the same
 * inputs behave identically, byte for byte.
 */
import type { Uuid } from "../../engine/core/base/uuid.ts";
import type { Broker } from "../../engine/server/kafka/broker.ts";
import { Client } from "../../engine/cluster/client/client.ts";
import { NativeCodecs } from "../../engine/io/codecs/compression.ts";
import { SimulatedDisk } from "../support/simulated/disk_simulated.ts";
import { SILENT_LOGGER } from "../../engine/io/logger.ts";
import type { Logger } from "../../engine/io/logger.ts";
import { SimulatedNetwork } from "../support/simulated/network_simulated.ts";
import type { Random } from "../../engine/io/random.ts";
import { SimulatedClock, SimulatedTime } from "../support/simulated/time_simulated.ts";
import { parseBrokerConfig } from "../../engine/core/config/broker_config.ts";
import type { Codec } from "../../engine/core/model/compression.ts";
import type { Store } from "../../engine/cluster/store/store.ts";
import type { Node } from "../../engine/node/node.ts";
import { startNode } from "../../engine/node/start_node.ts";
import { Chance } from "../support/chance.ts";
import { NOW } from "../support/log_harness.ts";
import { SimulatedBucket } from "../support/simulated/objects_simulated.ts";

export const PORT = 9092;
const DATA_DIR = "/data";
const WAIT_MS_MAX = 600_000;

/** Runs codecs synchronously, because a real thread would not follow simulated time. */
export class SimulatedCodecs extends NativeCodecs {
  override async compress(codec: Codec, bytes: Uint8Array, level?: number): Promise<Uint8Array> {
    return this.compressNow(codec, bytes, level);
  }

  override async decompress(codec: Codec, bytes: Uint8Array, outputBytesMax: number): Promise<Uint8Array> {
    return this.decompressNow(codec, bytes, outputBytesMax);
  }
}

/** Each concern has its own random stream, so that its draws do not affect the others. */
export class SeededRandom implements Random {
  readonly #chance: Chance;

  constructor(seed: number, concern: string) {
    this.#chance = new Chance(Bun.hash.xxHash32(`${seed} ${concern}`));
  }

  below(bound: number): number {
    return this.#chance.below(bound);
  }

  uuid(): Uuid {
    const bytes = Buffer.from(Array.from({ length: 16 }, () => this.below(256)));
    bytes[0] = bytes[0]! & 0x7f; // never a leading "-"
    return bytes.toString("base64url") as Uuid;
  }
}

export class World {
  readonly seed: number;
  readonly time = new SimulatedTime();
  readonly network: SimulatedNetwork;
  readonly bucket: SimulatedBucket;

  constructor(seed: number, bucket = new SimulatedBucket()) {
    this.bucket = bucket;
    this.seed = seed;
    this.network = new SimulatedNetwork(this.time, this.random("network"));
  }

  random(concern: string): SeededRandom {
    return new SeededRandom(this.seed, concern);
  }

  node(name: string, properties: Readonly<Record<string, string>> = {}, logger = SILENT_LOGGER): SimulatedNode {
    return new SimulatedNode(this, name, properties, logger);
  }

  /** Advances time until the promise has settled. */
  wait<Value>(promise: Promise<Value>, msMax = WAIT_MS_MAX): Value {
    return this.time.wait(promise, msMax);
  }

  connect(to: string, from = "client"): Client {
    const clock = new SimulatedClock(this.time, NOW);
    const dialer = this.network.host(from);
    return this.wait(Client.connect({ host: to, port: PORT, clientId: from, clock, dialer }));
  }
}

/** A machine with a disk that can run a single node. */
export class SimulatedNode {
  readonly name: string;
  disk = new SimulatedDisk();
  store: Store | null = null;
  broker: Broker | null = null;
  readonly #world: World;
  readonly #properties: Readonly<Record<string, string>>;
  readonly #logger: Logger;
  #clock: SimulatedClock | null = null;
  #node: Node | null = null;
  #starts = 0;

  constructor(world: World, name: string, properties: Readonly<Record<string, string>>, logger: Logger) {
    this.#world = world;
    this.name = name;
    this.#properties = properties;
    this.#logger = logger;
  }

  /** The properties in `more` apply only to this start. */
  start(more: Readonly<Record<string, string>> = {}): void {
    const properties = new Map(
      Object.entries({ listeners: `PLAINTEXT://${this.name}:${PORT}`, ...this.#properties, ...more }),
    );
    const { config, problems } = parseBrokerConfig(properties);
    if (config === null) throw new Error(problems.join("\n"));
    const clock = new SimulatedClock(this.#world.time, NOW);
    const random = this.#world.random(`${this.name} ${this.#starts++}`);
    const parts = { clock, random, codecs: new SimulatedCodecs(), logger: this.#logger };
    this.#clock = clock;
    const { disk } = this;
    const net = this.#world.network.host(this.name);
    const objects = this.#world.bucket.clientOf(this.name, clock);
    const platform = {
      ...parts,
      hostName: this.name,
      diskOf: () => disk,
      netOf: () => net,
      dialerOf: () => net,
      objects,
    };
    this.#node = this.#world.wait(startNode(platform, { config, dirs: [DATA_DIR], logger: this.#logger }));
    this.broker = this.#node.broker;
    this.store = this.broker!.store;
  }

  /** Shuts down cleanly. */
  stop(): void {
    this.#world.wait(this.#node!.stop());
    this.#gone();
  }

  /** Kills the process. The operating system keeps running, so no written data is lost. */
  kill(): void {
    this.disk = this.disk.kill();
    this.#world.network.kill(this.name);
    this.#gone();
  }

  #gone(): void {
    this.#clock?.stop();
    this.store = this.broker = null;
  }
}
