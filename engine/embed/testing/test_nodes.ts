import type { Broker } from "../../server/kafka/broker.ts";
import { STOP_ANSWERS_MS_MAX } from "../../server/net/broker_limits.ts";
import type { ServedApi } from "../../server/kafka/call.ts";
import { configOf } from "../machine.ts";
import type { Machine } from "../machine.ts";
import type { ConfigValues } from "../options.ts";
import { SystemClock, TIMER_MS_MAX } from "../../io/clock.ts";
import { scratchDirectory, scratchDisk } from "../../io/system/disk_scratch.ts";
import type { LeapingClock } from "../../io/leaping_clock.ts";
import { NetError, SYSTEM_BUFFERS } from "../../io/net.ts";
import type { Listener } from "../../io/net.ts";
import { formatDirectory } from "../../cluster/metadata/log/format.ts";
import { UsageError } from "../../core/model/errors.ts";
import type { Net } from "../../io/net.ts";
import type { Platform } from "../../io/platform.ts";
import { SYSTEM_DIALER } from "../../io/runtime/dialer.ts";
import { systemPlatform } from "../../io/runtime/system_platform.ts";
import type { Node } from "../../node/node.ts";
import { startNode } from "../../node/start_node.ts";
import type { SlowSyncs } from "./slow_syncs.ts";
import { Undo } from "./undo.ts";

export const HOST = "127.0.0.1";
const CONTROLLER_ID = 100;

/** These defaults minimize delays and keep clients connected when the clock jumps. */
const DEFAULTS: ConfigValues = {
  "group.initial.rebalance.delay.ms": 0,
  "offsets.topic.num.partitions": 1,
  "transaction.state.log.num.partitions": 1,
  "share.coordinator.state.topic.num.partitions": 1,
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

/** One broker alone, or several with a controller, in this process and in a temporary folder. */
export class TestNodes {
  /** In the order of their ids. */
  readonly brokers: Broker[] = [];
  readonly #options: NodesOptions;
  readonly #stops = new Undo();

  constructor(options: NodesOptions) {
    this.#options = options;
  }

  /** Call `stop` also when this rejects. */
  async start(count: number, port: number): Promise<void> {
    const fixed = Object.keys(this.#options.properties).find((name) => FIXED.test(name));
    if (fixed !== undefined) throw new UsageError(`${fixed}: a test broker sets it by itself: leave it out`);
    if (count === 1) {
      const held = this.#hold(port);
      await this.#start(1, held, { listeners: `PLAINTEXT://${HOST}:${held.port}` });
      return;
    }
    const ports = Array.from({ length: count }, (_, at) => this.#hold(at === 0 ? port : 0));
    const ofController = this.#hold(0);
    const shared = {
      ...clusterDefaults(count),
      "controller.listener.names": "CONTROLLER",
      "controller.quorum.voters": `${CONTROLLER_ID}@${HOST}:${ofController.port}`,
    };
    const listeners = `CONTROLLER://${HOST}:${ofController.port}`;
    const asController = { ...shared, "process.roles": "controller", listeners };
    const { clusterId } = await this.#start(CONTROLLER_ID, ofController, asController, null);
    const nodes: Node[] = [];
    for (const [at, held] of ports.entries()) {
      const own = { ...shared, "process.roles": "broker", listeners: `PLAINTEXT://${HOST}:${held.port}` };
      nodes.push(await this.#start(at + 1, held, own, clusterId));
    }
    await Promise.all(nodes.map(({ ready }) => ready));
  }

  stop(): Promise<void> {
    return this.#stops.run();
  }

  /** `clusterId` is undefined for a single node. Null generates a new cluster id. */
  async #start(nodeId: number, held: Listener, own: ConfigValues, clusterId?: string | null): Promise<Node> {
    const { apis, machine, properties, syncs } = this.#options;
    const scratch = scratchDirectory();
    const dir = scratch.path;
    this.#stops.defer(() => scratch[Symbol.dispose]());
    const config = configOf({ dir }, { ...DEFAULTS, ...own, ...properties, "node.id": nodeId });
    const disk = scratchDisk((path) => syncs.sync(path));
    if (clusterId !== undefined) formatDirectory({ ...machine, disk, dir, nodeId, clusterId });
    const platform: Platform = {
      ...machine,
      // After a clock jump, the controller would expire all broker sessions.
      clock: nodeId === CONTROLLER_ID ? new SystemClock() : machine.clock,
      hostName: HOST,
      diskOf: () => disk,
      dialerOf: () => SYSTEM_DIALER,
      netOf() {
        held.stop(); // in the same tick as the node listens
        return newNet();
      },
    };
    const node = await startNode(platform, { config, dirs: [dir], logger: machine.logger, apis });
    this.#stops.defer(async () => {
      const stopped = node.stop();
      machine.clock.leap(STOP_ANSWERS_MS_MAX); // a client that was left open must not hold up the test
      await stopped;
    });
    if (node.broker !== null) this.brokers.push(node.broker);
    return node;
  }

  /** Reserves a port against other tests, because a node must know its port before it listens. */
  #hold(port: number): Listener {
    try {
      const held = newNet().listen({ host: HOST, port, buffers: SYSTEM_BUFFERS, accept: () => null });
      this.#stops.defer(() => held.stop());
      return held;
    } catch (error) {
      if (!(error instanceof NetError)) throw error;
      throw new UsageError(`port ${port} is not available (${error.code}): leave it out`, { cause: error });
    }
  }
}

function newNet(): Net {
  return systemPlatform().netOf("broker");
}
