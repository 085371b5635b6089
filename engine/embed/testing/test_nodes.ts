import type { Broker } from "../../server/kafka/broker.ts";
import { STOP_ANSWERS_MS_MAX } from "../../server/net/broker_limits.ts";
import type { ServedApi } from "../../server/kafka/call.ts";
import { configOf } from "../machine.ts";
import type { Machine } from "../../database/machine.ts";
import type { ConfigValues } from "../../database/options.ts";
import { SystemClock, TIMER_MS_MAX } from "../../io/clock.ts";
import { scratchDirectory, scratchDisk } from "../../io/system/disk_scratch.ts";
import type { LeapingClock } from "../../io/leaping_clock.ts";
import { NetError, SYSTEM_BUFFERS } from "../../io/net.ts";
import type { Listener } from "../../io/net.ts";
import { formatDirectory } from "../../cluster/metadata/log/format.ts";
import { METADATA_VERSION_LATEST } from "../../cluster/metadata/record_versions.ts";
import { UsageError } from "../../core/model/errors.ts";
import type { Net } from "../../io/net.ts";
import type { Platform } from "../../io/platform.ts";
import { SYSTEM_DIALER } from "../../io/runtime/dialer.ts";
import { systemPlatform } from "../../io/runtime/system_platform.ts";
import type { Node } from "../../node/node.ts";
import { startNode } from "../../node/start_node.ts";
import { atExit } from "./at_exit.ts";
import type { SlowSyncs } from "./slow_syncs.ts";

export const HOST = "127.0.0.1";
const CONTROLLER_ID = 100;
const HAND_OVER_MS_MAX = 30_000;

/** These defaults minimize delays and keep clients connected when the clock jumps. */
const DEFAULTS: ConfigValues = {
  "group.initial.rebalance.delay.ms": 0,
  "offsets.topic.num.partitions": 1,
  "transaction.state.log.num.partitions": 1,
  "share.coordinator.state.topic.num.partitions": 1,
  // A test broker stands in for Kafka, so it has Kafka's retention and not the library's.
  "log.retention.hours": 168,
  "offsets.retention.minutes": 10_080,
  "log.initial.task.delay.ms": 0,
  "log.retention.check.interval.ms": 1000,
  "log.cleaner.backoff.ms": 1000,
  "connections.max.idle.ms": Number.MAX_SAFE_INTEGER,
  "log.message.timestamp.after.max.ms": Number.MAX_SAFE_INTEGER,
};

/** Leaders move only when the test requests it, even if a debugger pauses the process. */
function clusterDefaults(count: number): ConfigValues {
  return {
    "default.replication.factor": count,
    "offsets.topic.replication.factor": count,
    "transaction.state.log.replication.factor": count,
    "share.coordinator.state.topic.replication.factor": count,
    "auto.leader.rebalance.enable": false,
    "broker.heartbeat.interval.ms": 100,
    "broker.session.timeout.ms": TIMER_MS_MAX,
    "replica.lag.time.max.ms": Number.MAX_SAFE_INTEGER,
    "replica.fetch.backoff.ms": 10,
    "replica.fetch.wait.max.ms": 100,
  };
}

const FIXED = /^((advertised\.)?listeners|(metadata\.)?log\.dirs?|(node|broker)\.id|process\.roles)$/;

export interface NodesOptions {
  readonly machine: Machine & { readonly clock: LeapingClock };
  readonly apis: readonly ServedApi[];
  readonly syncs: SlowSyncs;
  readonly properties: ConfigValues;
}

/** The ports of broker 1. Zero means a free one, and null no registry. */
export interface FirstPorts {
  readonly port: number;
  readonly registryPort: number | null;
}

/** A node's place in the cluster, which outlasts a stop. */
interface NodeSlot {
  readonly nodeId: number;
  readonly port: number;
  registryPort: number | null;
  /** Reserves the port against other tests until the node listens. */
  held: Listener | null;
  scratch: ReturnType<typeof scratchDirectory> | null;
  /** Null from the moment that its stop begins. */
  node: Node | null;
}

/**
 * One broker alone, or several with a controller, in this process and in a temporary folder.
 * Concurrency: the owner lets one start or stop end before it begins the next.
 */
export class TestNodes {
  readonly #options: NodesOptions;
  /** The controller, if there is one, and then the brokers in the order of their ids. */
  readonly #slots: NodeSlot[] = [];
  readonly #stops = new AsyncDisposableStack();
  #clusterId: string | null = null;

  constructor(options: NodesOptions) {
    this.#options = options;
  }

  /** The running ones, in the order of their ids. */
  get brokers(): Broker[] {
    return this.#slots.flatMap(({ node }) => node?.broker ?? []);
  }

  /** Of all brokers, including stopped ones. */
  get ports(): number[] {
    return this.#slots.filter(({ nodeId }) => nodeId !== CONTROLLER_ID).map(({ port }) => port);
  }

  get registryPorts(): number[] {
    return this.#slots.flatMap(({ registryPort }) => registryPort ?? []);
  }

  /** Call `stop` also when this rejects. */
  async start(count: number, { port, registryPort }: FirstPorts): Promise<void> {
    const fixed = Object.keys(this.#options.properties).find((name) => FIXED.test(name));
    if (fixed !== undefined) throw new UsageError(`${fixed}: a test broker sets it by itself: leave it out`);
    this.#stops.defer(atExit(() => this.#slots.forEach(removeData)));
    for (let nodeId = 1; nodeId <= count; nodeId++) this.#slots.push(this.#newSlot(nodeId, nodeId === 1 ? port : 0));
    if (registryPort !== null) this.#slots.forEach((slot, at) => (slot.registryPort = at === 0 ? registryPort : 0));
    if (count > 1) this.#slots.unshift(this.#newSlot(CONTROLLER_ID, 0));
    this.#stops.defer(() => this.#stopAll(false));
    await this.startAll();
  }

  stop(): Promise<void> {
    return this.#stops.disposeAsync();
  }

  /** Stops every node and deletes its data, but keeps its port. */
  async wipe(): Promise<void> {
    await this.#stopAll(true);
    this.#slots.forEach(removeData);
  }

  async startAll(): Promise<void> {
    const nodes: Node[] = [];
    for (const slot of this.#slots) nodes.push(await this.#start(slot));
    await Promise.all(nodes.map(({ ready }) => ready));
  }

  isRunning(id: number): boolean {
    return this.#slotOf(id).node !== null;
  }

  /** The port is not reserved meanwhile: KafkaJS tries another broker only if the connection is refused. */
  async stopBroker(id: number): Promise<void> {
    const slot = this.#slotOf(id);
    const { node } = slot;
    slot.node = null;
    await node?.stop(HAND_OVER_MS_MAX);
  }

  async startBroker(id: number): Promise<void> {
    const slot = this.#slotOf(id);
    slot.held ??= hold(slot.port);
    await this.#start(slot);
  }

  #slotOf(id: number): NodeSlot {
    return this.#slots.find(({ nodeId }) => nodeId === id)!;
  }

  /** A node must know its port before it listens. */
  #newSlot(nodeId: number, port: number): NodeSlot {
    const held = hold(port, "leave it out");
    const slot: NodeSlot = { nodeId, port: held.port, registryPort: null, held, scratch: null, node: null };
    this.#stops.defer(() => {
      slot.held?.stop();
      removeData(slot);
    });
    return slot;
  }

  #stopAll(keepsPorts: boolean): Promise<void> {
    const stops = new AsyncDisposableStack();
    for (const slot of this.#slots) {
      stops.defer(async () => {
        const stopped = slot.node?.stop();
        slot.node = null;
        this.#options.machine.clock.leap(STOP_ANSWERS_MS_MAX); // a client that was left open must not hold up the test
        await stopped;
        if (keepsPorts) slot.held ??= hold(slot.port);
      });
    }
    return stops.disposeAsync();
  }

  #propertiesOf({ nodeId, port }: NodeSlot): ConfigValues {
    const count = this.ports.length;
    const listeners = `${nodeId === CONTROLLER_ID ? "CONTROLLER" : "PLAINTEXT"}://${HOST}:${port}`;
    if (count === 1) return { listeners };
    return {
      ...clusterDefaults(count),
      "controller.listener.names": "CONTROLLER",
      "controller.quorum.voters": `${CONTROLLER_ID}@${HOST}:${this.#slotOf(CONTROLLER_ID).port}`,
      "process.roles": nodeId === CONTROLLER_ID ? "controller" : "broker",
      listeners,
    };
  }

  async #start(slot: NodeSlot): Promise<Node> {
    const { apis, machine, properties, syncs } = this.#options;
    const { nodeId } = slot;
    const isNew = slot.scratch === null;
    const dir = (slot.scratch ??= scratchDirectory()).path;
    const config = configOf(
      { dir, properties: { ...DEFAULTS, ...this.#propertiesOf(slot), ...properties } },
      { "node.id": nodeId },
    );
    const disk = scratchDisk((path) => syncs.sync(path));
    // No older release opens a test's directory, so it has every feature. A wipe keeps the cluster id.
    if (isNew) {
      const metadataVersion = METADATA_VERSION_LATEST;
      formatDirectory({ ...machine, disk, dir, nodeId, metadataVersion, clusterId: this.#clusterId });
    }
    const platform: Platform = {
      ...machine,
      // After a clock jump, the controller would expire all broker sessions.
      clock: nodeId === CONTROLLER_ID ? new SystemClock() : machine.clock,
      hostName: HOST,
      diskOf: () => disk,
      dialerOf: () => SYSTEM_DIALER,
      netOf() {
        slot.held?.stop(); // in the same tick as the node listens
        slot.held = null;
        return newNet();
      },
    };
    const registry = slot.registryPort === null ? undefined : { host: HOST, port: slot.registryPort };
    const node = await startNode(platform, { config, dirs: [dir], logger: machine.logger, apis, registry });
    slot.registryPort = node.registry?.port ?? null;
    slot.node = node;
    this.#clusterId = node.clusterId;
    return node;
  }
}

function removeData(slot: NodeSlot): void {
  slot.scratch?.[Symbol.dispose]();
  slot.scratch = null;
}

function hold(port: number, advice = "stop what listens there"): Listener {
  try {
    return newNet().listen({ host: HOST, port, buffers: SYSTEM_BUFFERS, accept: () => null });
  } catch (error) {
    if (!(error instanceof NetError)) throw error;
    throw new UsageError(`port ${port} is not available (${error.code}): ${advice}`, { cause: error });
  }
}

export function newNet(): Net {
  return systemPlatform().netOf("broker");
}
