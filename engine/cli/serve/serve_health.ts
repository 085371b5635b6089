/** The ports of --health-port and --metrics-port. */
import { hostname } from "node:os";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import { serveHealth } from "../../server/net/health.ts";
import type { Health, TextPages } from "../../server/net/health.ts";
import { NetError } from "../../io/net.ts";
import type { Listener, Net } from "../../io/net.ts";
import { UsageError } from "../../core/model/errors.ts";
import type { ListenerSettings } from "../../core/config/listener.ts";
import { clusterRole, parseAddress } from "../../core/config/member_config.ts";
import type { HostAndPort } from "../../core/config/member_config.ts";
import type { Clock } from "../../io/clock.ts";
import { releaseVersion } from "../../io/system/version.ts";
import type { Node, NodeOptions } from "../../node/node.ts";
import { RequestTimes } from "../../server/kafka/request_times.ts";
import type { Flags } from "../shell/command.ts";
import { DEFAULT_HOST } from "../shell/listener_flags.ts";
import type * as Metrics from "../../server/metrics/node_metrics.ts";
import type { Exposition } from "../../server/metrics/exposition.ts";

export interface HttpEndpoint extends HostAndPort {
  /** The flag or setting that configured this port. */
  readonly flag: string;
  /** Host names that requests may carry. */
  readonly names: readonly string[];
}

export const HTTP_FLAGS = {
  "health-port": { kind: "text", value: "PORT", help: "serve GET /health and /metrics; or HOST:PORT" },
  "metrics-port": { kind: "text", value: "PORT", help: "separate port for Prometheus; or HOST:PORT" },
} as const;

/** Another service of the process, as /health and /metrics show it. */
export interface StatusPart {
  details(): Health["details"];
  addMetrics(page: Exposition): void;
}

export function httpPlacesOf(flags: Flags, { advertised, listeners }: ListenerSettings): HttpEndpoint[] {
  const hosts = [...advertised.values(), ...listeners].map(({ host }) => host);
  return endpointsFromFlags(flags, flags.text("host") ?? DEFAULT_HOST, [...hosts, ...flags.list("page-name")]);
}

/** A port given without a host binds to `host`, the address that clients use. */
export function endpointsFromFlags(flags: Flags, host: string, names: readonly string[]): HttpEndpoint[] {
  return Object.keys(HTTP_FLAGS).flatMap((flag) => {
    const address = addressOf(flags, flag, host);
    return address === null ? [] : { ...address, flag: `--${flag}`, names: [hostname(), ...names] };
  });
}

export function addressOf(flags: Flags, flag: string, host: string): HostAndPort | null {
  const text = flags.text(flag);
  const address = text?.includes(":") === true ? parseAddress(text) : null;
  if (address !== null) return address;
  const port = flags.port(flag);
  return port === undefined ? null : { host, port };
}

/** Serves a node's /health and /metrics. The metrics module is loaded on the first scrape. */
export class NodeStatus {
  readonly #clock: Clock;
  /** Set only for a controller-only node, which needs its request meter at startup. */
  readonly #requests: RequestTimes | null;

  constructor(clock: Clock, config: BrokerConfig) {
    this.#clock = clock;
    this.#requests = clusterRole(config) === "controller" ? new RequestTimes(clock) : null;
  }

  get nodeOptions(): Pick<NodeOptions, "requestMeter"> {
    return this.#requests === null ? {} : { requestMeter: this.#requests };
  }

  /** Throws UsageError. */
  serve(node: Node, places: readonly HttpEndpoint[], net: Net, part?: StatusPart): Pick<Listener, "stop"> {
    if (places.length > 0) node.broker?.measureRequests();
    let metrics: Metrics.NodeMetrics | null = null;
    const scrape = () => {
      metrics ??= this.#metricsOf(node);
      metrics.addMore = (page) => part?.addMetrics(page);
      return metrics.page();
    };
    const check = (): Health => {
      const { details, ok } = healthOf(node);
      return { ok, details: { ...details, ...part?.details() } };
    };
    return startHttp(places, net, check, { "/metrics": scrape });
  }

  #metricsOf({ broker, controller, nodeId }: Node): Metrics.NodeMetrics {
    const { NodeMetrics } = require("../../server/metrics/node_metrics.ts") as typeof Metrics;
    if (broker !== null) return NodeMetrics.ofBroker(broker, controller?.quorum ?? null, controller?.gates);
    const { directory, gates, quorum } = controller!;
    return new NodeMetrics({
      clock: this.#clock,
      nodeId,
      directories: [directory],
      requests: this.#requests!,
      broker,
      controller: quorum,
      gates: [...gates.values()],
    });
  }
}

function healthOf({ broker, clusterId, controller, nodeId }: Node): Health {
  const version = releaseVersion();
  if (broker !== null) {
    const { details, ok } = broker.health();
    return { ok, details: { version, ...details } };
  }
  const {
    directory: {
      disk: { fault },
    },
    quorum: { epoch, leaderId },
  } = controller!;
  const details = { version, clusterId, nodeId, leaderId, epoch, diskFault: fault?.message ?? null };
  return { ok: fault === null && leaderId >= 0, details };
}

export function startHttp(
  places: readonly HttpEndpoint[],
  net: Net,
  check: () => Health,
  pages: TextPages,
): Pick<Listener, "stop"> {
  const listeners: Listener[] = [];
  const stop = () => listeners.forEach((listener) => listener.stop());
  for (const { flag, host, names, port } of places) {
    try {
      listeners.push(serveHealth(net, host, port, check, pages, names));
    } catch (error) {
      stop();
      if (!(error instanceof NetError)) throw error;
      const reason = error.code === "EADDRINUSE" ? "the port is in use: choose another" : error.message;
      throw new UsageError(`${flag} ${port}: ${reason} (${error.code})`, { cause: error });
    }
  }
  return { stop };
}
