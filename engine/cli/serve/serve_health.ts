/** The ports of --health-port and --metrics-port. */
import { hostname } from "node:os";
import { serveHealth } from "../../server/net/health.ts";
import type { Health, TextPages } from "../../server/net/health.ts";
import { NetError } from "../../io/net.ts";
import type { Listener } from "../../io/net.ts";
import type { SystemNet } from "../../io/bun/net_system.ts";
import { UsageError } from "../../core/model/errors.ts";
import type { ListenerSettings } from "../../core/config/listener.ts";
import { parseAddress } from "../../core/config/member_config.ts";
import type { HostAndPort } from "../../core/config/member_config.ts";
import type { Flags } from "../shell/command.ts";
import { DEFAULT_HOST } from "../shell/listener_flags.ts";
import type * as Metrics from "../../server/metrics/node_metrics.ts";

export interface HttpPlace extends HostAndPort {
  readonly flag: string;
  /** Host names that requests may carry. */
  readonly names: readonly string[];
}

export function httpPlacesOf(flags: Flags, { advertised, listeners }: ListenerSettings): HttpPlace[] {
  return ["health-port", "metrics-port"].flatMap((flag) => {
    const address = addressOf(flags, flag);
    if (address === null) return [];
    const hosts = [...advertised.values(), ...listeners].map(({ host }) => host);
    return { ...address, flag, names: [hostname(), ...hosts, ...flags.list("page-name")] };
  });
}

/** A port alone is on the host that clients use. */
function addressOf(flags: Flags, flag: string): HostAndPort | null {
  const text = flags.text(flag);
  const address = text?.includes(":") === true ? parseAddress(text) : null;
  if (address !== null) return address;
  const port = flags.port(flag);
  return port === undefined ? null : { host: flags.text("host") ?? DEFAULT_HOST, port };
}

/** Nothing of them is loaded before the first scrape. */
export function metricsPages(make: () => Metrics.NodeMetrics): TextPages {
  let metrics: Metrics.NodeMetrics | null = null;
  return { "/metrics": () => (metrics ??= make()).page() };
}

export function startHttp(
  places: readonly HttpPlace[],
  net: SystemNet,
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
      throw new UsageError(`--${flag} ${port}: ${reason} (${error.code})`, { cause: error });
    }
  }
  return { stop };
}
