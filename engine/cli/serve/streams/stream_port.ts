/** `serve --http-port`. This module is loaded only on demand. */
import type { BrokerConfig } from "../../../core/config/broker_config.ts";
import { formatHostAndPort, isLoopback } from "../../../core/config/listener.ts";
import { clusterRole } from "../../../core/config/member_config.ts";
import type { HostAndPort } from "../../../core/config/member_config.ts";
import { UsageError, describeError } from "../../../core/model/errors.ts";
import { DEFAULT_LIMITS, Handler } from "../../../embed/http/handler.ts";
import { SitePolicy, originsOf } from "../../../embed/http/site_policy.ts";
import { ignore, within } from "../../../io/async/wait.ts";
import { serveRequests } from "../../../io/bun/http_server.ts";
import { NetError, SYSTEM_BUFFERS, isAnyHost } from "../../../io/net.ts";
import type { Net } from "../../../io/net.ts";
import type { Broker } from "../../../server/kafka/broker.ts";
import type { Flags } from "../../../tools/shell/command.ts";
import { DEFAULT_HOST } from "../../../tools/shell/listener_flags.ts";
import { entranceOf } from "../../../tools/ui/entrance.ts";
import { addressOf } from "../serve_health.ts";
import { NodeGatekeeper } from "./node_gatekeeper.ts";

export interface StreamPlan extends HostAndPort {
  readonly origins: readonly string[];
  readonly names: readonly string[];
}

export interface StreamPort {
  /** The line to print at startup. */
  readonly line: string;
  readonly port: number;
  stop(): Promise<void>;
}

const SETTING_NAMES = { origins: "--http-origin", hosts: "--page-name" };
const NO_BROKER = "--http-port: a controller has no streams: give it to a broker";
/** How long the requests that are under way have when the server stops. */
const DRAIN_MS_MAX = 2_000;
/** Outlasts the election of a leader, and is half the idle timeout of the port. */
const REQUEST_MS_MAX = 15_000;
const SWEEP_MS = 2_000;

/** Throws UsageError, also for a port that is in use. */
export function planStreams(flags: Flags, config: BrokerConfig, probe: Net): StreamPlan {
  const address = addressOf(flags, "http-port", DEFAULT_HOST);
  if (address === null) throw new UsageError("--http-origin needs --http-port");
  const origins = originsOf(flags.list("http-origin"), SETTING_NAMES.origins);
  if (clusterRole(config) === "controller") throw new UsageError(NO_BROKER);
  if (entranceOf(config.listeners, address.host).entry === "none") {
    throw new UsageError("--http-port: its users log in with a password: give a listener SCRAM or PLAIN");
  }
  if (address.port !== 0 && config.listeners.listeners.some(({ port }) => port === address.port)) {
    throw new UsageError(`--http-port ${address.port}: a Kafka listener has this port: choose another`);
  }
  requireFree(address, probe);
  return { ...address, origins, names: flags.list("page-name") };
}

function requireFree(address: HostAndPort, probe: Net): void {
  try {
    probe.listen({ host: address.host, port: address.port, buffers: SYSTEM_BUFFERS, accept: () => null }).stop();
  } catch (error) {
    if (!(error instanceof NetError)) throw error;
    throw new UsageError(`--http-port ${address.port}: ${error.message} (${error.code}): choose another`, {
      cause: error,
    });
  }
}

export function serveStreams(plan: StreamPlan, broker: Broker | null, net: Net): StreamPort {
  if (broker === null) throw new UsageError(NO_BROKER);
  const { clock, logger } = broker;
  const { listeners } = broker.store.config;
  const { host } = plan;
  const entrance = entranceOf(listeners, host);
  const tls = broker.listenerAuth.get(entrance.listener)?.tls ?? null;
  const names = [host, ...plan.names, ...Array.from(listeners.advertised.values(), (each) => each.host)];
  const site = new SitePolicy(plan.origins, names, SETTING_NAMES);
  // The port shares the process's descriptors with Kafka clients and segment files.
  const maxRequests = Math.min(DEFAULT_LIMITS.maxRequests, Math.ceil(net.connectionsMax / 2));
  const gatekeeper = new NodeGatekeeper(broker, host, (request) => server.requestIP(request)?.address);
  const limits = { ...DEFAULT_LIMITS, maxRequests, requestTimeout: REQUEST_MS_MAX };
  const handler = new Handler(broker, { ...limits, path: "/streams/", site }, gatekeeper);
  let material = tls?.identity.material ?? null;
  if (tls !== null && material === null) throw new UsageError("--http-port: give the listener a key store that works");
  // Another service of this node may have taken the port since the plan.
  requireFree(plan, net);
  let server = serveRequests(plan, material, handler.fetch);
  const port = server.port!;
  const stopSweeps = clock.every(SWEEP_MS, () => {
    gatekeeper.sweep();
    const renewed = tls?.identity.material ?? material;
    if (renewed === material) return;
    // The runtime's server cannot change its certificate. The old one finishes its requests.
    server.stop().catch(ignore);
    try {
      server = serveRequests({ host, port }, renewed, handler.fetch);
      material = renewed;
    } catch (error) {
      logger.warn("the port for streams is closed until it can use the changed certificate", {
        reason: describeError(error),
      });
    }
  });
  if (!isLoopback(host) && (entrance.entry !== "password" || tls === null)) {
    logger.warn("streams are reachable from other machines without a login or without TLS: see `millrace secure`");
  }
  const address = formatHostAndPort(isAnyHost(host) ? DEFAULT_HOST : host, port);
  return {
    line: `streams: ${tls === null ? "http" : "https"}://${address}/streams\n`,
    port,
    async stop() {
      stopSweeps();
      handler.close();
      await within(clock, DRAIN_MS_MAX, server.stop());
      server.stop(true).catch(ignore);
      await within(clock, DRAIN_MS_MAX, gatekeeper.close());
    },
  };
}
