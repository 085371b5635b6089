/** The ports of --health-port and --metrics-port. */
import { hostname } from "node:os";
import { serveHealth } from "../../server/net/health.ts";
import type { Health, Readiness, Restriction, TextPages } from "../../server/net/health.ts";
import { NetError } from "../../io/net.ts";
import type { Listener, Net } from "../../io/net.ts";
import { UsageError } from "../../core/model/errors.ts";
import type { ListenerSettings } from "../../core/config/listener.ts";
import { parseAddress } from "../../core/config/member_config.ts";
import type { HostAndPort } from "../../core/config/member_config.ts";
import type { Flags } from "../../tools/shell/command.ts";
import { DEFAULT_HOST } from "../../tools/shell/listener_flags.ts";
import { viewFor } from "./status_access.ts";
import type { Status, StatusAccess } from "./status_access.ts";

export interface HttpEndpoint extends HostAndPort {
  /** The flag or setting that configured this port. */
  readonly flag: string;
  /** Host names that requests may carry. */
  readonly names: readonly string[];
}

export const HTTP_FLAGS = {
  "health-port": { kind: "text", value: "PORT", help: "serve /health, /livez, /readyz and /metrics; or HOST:PORT" },
  "metrics-port": { kind: "text", value: "PORT", help: "separate port for Prometheus; or HOST:PORT" },
} as const;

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

/** Throws UsageError. */
export function serveStatus(
  places: readonly HttpEndpoint[],
  net: Net,
  status: Status,
  access: StatusAccess,
): Pick<Listener, "stop"> {
  const textRoutes = { "/metrics": () => status.metrics(true) };
  const restrict: Restriction = (request) => viewFor(request, status, access);
  return startHttp(places, net, () => status.health(), textRoutes, status, restrict);
}

export function startHttp(
  places: readonly HttpEndpoint[],
  net: Net,
  check: () => Health | Promise<Health>,
  textRoutes: TextPages,
  readiness?: Readiness,
  restrict?: Restriction,
): Pick<Listener, "stop"> {
  const listeners: Listener[] = [];
  const stop = () => listeners.forEach((listener) => listener.stop());
  for (const { flag, host, names, port } of places) {
    try {
      listeners.push(serveHealth(net, host, port, check, textRoutes, names, readiness, restrict));
    } catch (error) {
      stop();
      if (!(error instanceof NetError)) throw error;
      const reason = error.code === "EADDRINUSE" ? "the port is in use: choose another" : error.message;
      throw new UsageError(`${flag} ${port}: ${reason} (${error.code})`, { cause: error });
    }
  }
  return { stop };
}
