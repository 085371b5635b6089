/** What /health, /readyz and /metrics say about a node, from before it starts until it has stopped. */
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import { clusterRole } from "../../core/config/member_config.ts";
import { Problems, QUORUM_MISSING } from "../../core/model/problem.ts";
import type { Clock } from "../../io/clock.ts";
import { releaseVersion } from "../../io/system/version.ts";
import type { Node, NodeOptions } from "../../node/node.ts";
import type * as StopChecks from "../../node/stop_check.ts";
import { RequestTimes } from "../../server/kafka/request_times.ts";
import type { Exposition } from "../../server/metrics/exposition.ts";
import type * as Metrics from "../../server/metrics/node_metrics.ts";
import { PROBLEMS_TOLD_MAX } from "../../server/net/broker_limits.ts";
import type { Health } from "../../server/net/health.ts";
import type { Status } from "./status_access.ts";

/** Another service of the process. */
export interface StatusPart {
  details(): Health["details"];
  addMetrics(exposition: Exposition): void;
  /** The reasons against stopping another node. */
  risks(): readonly string[];
}

/** The modules for metrics and for the strict check are loaded on first use. */
interface Started {
  readonly node: Node;
  readonly part: StatusPart | undefined;
  metrics?: Metrics.NodeMetrics;
  stopCheck?: StopChecks.StopCheck;
}

const STARTING = "the node is opening its data or waiting for the controller quorum";

export class NodeStatus implements Status {
  readonly #clock: Clock;
  readonly #wasEmpty: boolean;
  readonly #isServed: boolean;
  /** Set only for a controller-only node, which needs its request meter at startup. */
  #requests: RequestTimes | null = null;
  #started: Started | null = null;
  #phase: "starting" | "serving" | "stopping" = "starting";
  #whyStarting = STARTING;
  #startProblems = new Problems();

  /** `wasEmpty` is what the other nodes' --founders ask about. Without `isServed`, requests are not measured. */
  constructor(clock: Clock, wasEmpty: boolean, isServed: boolean) {
    this.#clock = clock;
    this.#wasEmpty = wasEmpty;
    this.#isServed = isServed;
  }

  waiting(reason: string): void {
    this.#whyStarting = reason;
  }

  /** Called before each start: a single node starts again when it grows into a cluster. */
  starting(config: BrokerConfig): Pick<NodeOptions, "requestMeter" | "startProblems"> {
    this.#started = null;
    this.#phase = "starting";
    this.#whyStarting = STARTING;
    this.#requests = clusterRole(config) === "controller" ? new RequestTimes(this.#clock) : null;
    const startProblems = (this.#startProblems = new Problems());
    return this.#requests === null ? { startProblems } : { requestMeter: this.#requests };
  }

  started(node: Node, part?: StatusPart): void {
    if (this.#isServed) node.broker?.measureRequests();
    this.#started = { node, part };
  }

  /** Called once the node is unfenced and has created its declared topics. */
  inService(): void {
    this.#phase = "serving";
  }

  /** Readiness ends before the node hands over its leaderships, so that new clients go elsewhere. */
  stopping(): void {
    this.#phase = "stopping";
  }

  get node(): Node | null {
    return this.#started?.node ?? null;
  }

  health(): Health {
    const version = releaseVersion();
    // A controller-only node has started before it has a quorum.
    const empty = this.#wasEmpty && (this.#started?.node.controller?.quorum.sizeBytes ?? 0) === 0;
    if (this.#started === null) {
      const { count: problemCount, problems } = this.#startProblems.list(PROBLEMS_TOLD_MAX);
      return { ok: false, details: { version, starting: true, empty, problemCount, problems } };
    }
    const { node, part } = this.#started;
    const { details, ok } = node.broker?.health() ?? controllerHealth(node);
    const ofController = node.controller && {
      hasLeader: node.controller.quorum.hasLiveLeader,
      ...(empty && { empty }),
    };
    return { ok: ok && hasQuorum(node), details: { version, ...details, ...ofController, ...part?.details() } };
  }

  serving(): string[] {
    if (this.#started === null || this.#phase === "starting") return [this.#whyStarting];
    if (this.#phase === "stopping") return ["the node is stopping"];
    const { node } = this.#started;
    if (!hasQuorum(node)) return [QUORUM_MISSING.reason];
    if (!this.health().ok) return ["a disk has failed or is stalled: see /health"];
    // Clients are served from the local metadata, which learns of the unfencing after the heartbeat does.
    const isFenced = node.member?.isFenced === true || node.broker?.store.image.brokers.get(node.nodeId)?.fenced;
    return isFenced === true ? ["the broker is fenced"] : [];
  }

  async strict(): Promise<string[]> {
    const reasons = this.serving();
    if (reasons.length > 0) return reasons;
    const started = this.#started!;
    const { StopCheck } = require("../../node/stop_check.ts") as typeof StopChecks;
    started.stopCheck ??= new StopCheck(started.node, this.#clock);
    return [...(await started.stopCheck.risks()), ...(started.part?.risks() ?? [])];
  }

  metrics(withNames: boolean): Promise<readonly Uint8Array[]> | null {
    return this.nodeMetrics()?.text(withNames) ?? null;
  }

  /** Null while the node is starting. */
  nodeMetrics(): Metrics.NodeMetrics | null {
    const started = this.#started;
    if (started === null) return null;
    started.metrics ??= this.#metricsOf(started.node);
    started.metrics.addMore = (exposition) => started.part?.addMetrics(exposition);
    return started.metrics;
  }

  #metricsOf({ broker, controller, member, nodeId }: Node): Metrics.NodeMetrics {
    const { NodeMetrics } = require("../../server/metrics/node_metrics.ts") as typeof Metrics;
    if (broker !== null)
      return NodeMetrics.ofBroker(broker, controller?.quorum ?? null, controller?.listenerAuth, member);
    const { directory, listenerAuth, quorum } = controller!;
    return new NodeMetrics({
      clock: this.#clock,
      nodeId,
      directories: [directory],
      requests: this.#requests!,
      broker,
      controller: quorum,
      listenerAuth: [...listenerAuth.values()],
    });
  }
}

function hasQuorum({ broker, controller, member }: Node): boolean {
  return broker === null ? controller!.quorum.hasLiveLeader : member?.isWithoutController !== true;
}

function controllerHealth(node: Node): Health {
  const { clusterId, controller, nodeId } = node;
  const { fault } = controller!.directory.disk;
  const { epoch, leaderId } = controller!.quorum;
  const found = new Problems();
  found.add(() => (hasQuorum(node) ? [] : [QUORUM_MISSING]));
  found.add(() => controller!.problems());
  const { count: problemCount, problems } = found.list(PROBLEMS_TOLD_MAX);
  const diskFault = fault?.message ?? null;
  return { ok: fault === null, details: { clusterId, nodeId, leaderId, epoch, diskFault, problemCount, problems } };
}
