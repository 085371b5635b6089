/** The registry's HTTP port. It has the TLS and authentication of one of the broker's listeners. */
import { formatHostAndPort, isLoopback } from "../core/config/listener.ts";
import type { ListenerSettings } from "../core/config/listener.ts";
import type { HostAndPort } from "../core/config/member_config.ts";
import { UsageError } from "../core/model/errors.ts";
import { ANONYMOUS } from "../core/model/principal.ts";
import { NetError, isAnyHost } from "../io/net.ts";
import type { Listener, Net } from "../io/net.ts";
import type { Broker } from "../server/kafka/broker.ts";
import type { RegistryResponse, RegistryService } from "../server/kafka/registry_service.ts";
import { isForOwnHost, isFromBrowser, serveHttp } from "../server/net/http.ts";
import type { HttpRequest, HttpResponse } from "../server/net/http.ts";
import type * as LoginsFile from "./logins.ts";
import { errorResponse } from "./api/dispatch.ts";
import { RegistryCode, RegistryError } from "./state/errors.ts";
import { CLIENT_LANGUAGE } from "./api/call.ts";

export interface RegistryPortOptions {
  /** Absent: the host of `listener`. */
  readonly host?: string;
  readonly port: number;
  /** The listener whose TLS and users apply. Absent: the most secure one. */
  readonly listener?: string | undefined;
  /** Host names that browsers may use, besides the advertised ones. */
  readonly names?: readonly string[];
}

export interface RegistryPort extends Pick<Listener, "port" | "stop"> {
  readonly url: string;
}

const LIMITS = { headBytesMax: 16 * 1024, bodyBytesMax: 4 * 1024 * 1024, heldBytesMax: 64 * 1024 * 1024 };
const CONNECTIONS_MAX = 1_024;
const MEDIA_TYPE = "application/vnd.schemaregistry.v1+json";
const REASONS: Readonly<Record<number, string>> = {
  200: "OK",
  400: "Bad Request",
  401: "Unauthorized",
  403: "Forbidden",
  404: "Not Found",
  405: "Method Not Allowed",
  409: "Conflict",
  422: "Unprocessable Entity",
  429: "Too Many Requests",
  500: "Internal Server Error",
};
const decoder = new TextDecoder("utf-8", { fatal: true });

/** Throws UsageError for an unknown name. An open listener may be only for other brokers, so it is the last choice. */
function registryListenerOf({ listeners, security }: ListenerSettings, wanted: string | undefined): string {
  const names = listeners.map(({ name }) => name);
  if (wanted !== undefined) {
    if (names.includes(wanted.toUpperCase())) return wanted.toUpperCase();
    throw new UsageError(`the schema registry has no listener ${wanted} to follow: choose one of ${names.join(", ")}`);
  }
  const rank = (name: string): number => {
    const { sasl = null, tls = null } = security.get(name) ?? {};
    const authenticates = sasl !== null || tls?.clientAuth === "required";
    return 4 * Number(authenticates) + 2 * Number(tls !== null) + Number(sasl !== null);
  };
  return names.toSorted((one, other) => rank(other) - rank(one))[0]!;
}

/** Undefined on a node that has no listener for clients. */
export function defaultRegistryHost(settings: ListenerSettings, wanted: string | undefined): string | undefined {
  const followed = registryListenerOf(settings, wanted);
  return settings.listeners.find(({ name }) => name === followed)?.host;
}

/** Throws UsageError. */
export function openRegistryPort(
  { broker, listeners, net }: { readonly broker: Broker; readonly listeners: ListenerSettings; readonly net: Net },
  registry: RegistryService,
  options: RegistryPortOptions,
): RegistryPort {
  const { clock, logger } = broker;
  const host = options.host ?? defaultRegistryHost(listeners, options.listener)!;
  const auth = broker.listenerAuth.get(registryListenerOf(listeners, options.listener));
  const logins = auth && new (loadLogins().Logins)({ auth, clock, logger });
  const names = [host, ...(options.names ?? []), ...Array.from(listeners.advertised.values(), (each) => each.host)];
  let waitingBytes = 0;
  const respond = async (request: HttpRequest): Promise<HttpResponse> => {
    const bytes = LIMITS.headBytesMax + request.body.length;
    waitingBytes += bytes;
    try {
      // A request that waits for a leader outlives a connection that its client has closed.
      if (waitingBytes > LIMITS.heldBytesMax) {
        throw new RegistryError(RegistryCode.TOO_MANY_REQUESTS, "Too many requests are waiting: retry in a moment");
      }
      requireOwnSite(request, host, names);
      const principal = (await logins?.principalOf(request)) ?? ANONYMOUS;
      const { method, path, remoteAddress } = request;
      const call = { method, path, query: queryOf(request), body: textOf(request.body) };
      return httpResponse(request, await registry.respond(call, { principal, host: remoteAddress }));
    } catch (error) {
      if (!(error instanceof RegistryError)) throw error;
      return httpResponse(request, errorResponse(error));
    } finally {
      waitingBytes -= bytes;
    }
  };
  const authenticate = async (request: HttpRequest): Promise<HttpResponse | null> => {
    try {
      requireOwnSite(request, host, names);
      await logins!.principalOf(request);
      return null;
    } catch (error) {
      if (!(error instanceof RegistryError)) throw error;
      return httpResponse(request, errorResponse(error));
    }
  };
  const tls = auth?.tls ?? null;
  // The port shares the process's descriptors with Kafka clients and segment files.
  const connectionsMax = Math.min(CONNECTIONS_MAX, Math.ceil(net.connectionsMax / 4));
  const http = {
    ...LIMITS,
    host,
    port: options.port,
    connectionsMax,
    keepsAlive: true,
    respond,
    ...(logins && { authenticate }),
  };
  const listener = listening(http, () => serveHttp(net, tls === null ? http : { ...http, tls }));
  if (!isLoopback(host) && auth?.asks !== true) {
    logger.warn("the schema registry is reachable from other machines without authentication");
  }
  const address = formatHostAndPort(isAnyHost(host) ? "127.0.0.1" : host, listener.port);
  return { url: `${tls === null ? "http" : "https"}://${address}`, port: listener.port, stop: () => listener.stop() };
}

/** Turns the NetError of `listen` into a UsageError. */
export function listening({ host, port }: HostAndPort, listen: () => Listener): Listener {
  try {
    return listen();
  } catch (error) {
    if (!(error instanceof NetError)) throw error;
    const what = `the schema registry cannot listen on ${formatHostAndPort(host, port)} (${error.code})`;
    throw new UsageError(`${what}: stop what listens there, or choose another address`, { cause: error });
  }
}

/** Stops DNS rebinding and cross-site requests. Clients on other machines use names that this node cannot know. */
function requireOwnSite(request: HttpRequest, boundHost: string, names: readonly string[]): void {
  const host = request.headers.get("host");
  const origin = request.headers.get("origin");
  if (host !== undefined && (isFromBrowser(request) || isLoopback(boundHost)) && !isForOwnHost(request, names)) {
    throw new RegistryError(RegistryCode.FORBIDDEN, "Unknown Host: use the address, or allow it with --page-name");
  }
  if (origin !== undefined && origin.replace(/^https?:\/\//, "") !== host) {
    throw new RegistryError(RegistryCode.FORBIDDEN, "Requests from other web sites are not allowed");
  }
}

/** Confluent's clients for these languages treat Protobuf maps in their own ways. Older Go clients send no version. */
function queryOf({ headers, query }: HttpRequest): string {
  const isOlderGo = headers.has("confluent-accept-unknown-properties") && headers.get("user-agent")?.startsWith("Go-");
  const language = isOlderGo ? "go" : headers.get("confluent-client-version")?.split("/")[0];
  return language === "go" || language === "javascript" ? `${query}&${CLIENT_LANGUAGE}=${language}` : query;
}

function textOf(body: Uint8Array): string {
  try {
    return body.length === 0 ? "" : decoder.decode(body);
  } catch {
    throw new RegistryError(RegistryCode.BAD_REQUEST, "The request body is not UTF-8");
  }
}

function httpResponse({ headers }: HttpRequest, { body, status }: RegistryResponse): HttpResponse {
  const type = headers.get("accept")?.startsWith("application/json") === true ? "application/json" : MEDIA_TYPE;
  const challenge = status === 401 && { "WWW-Authenticate": 'Basic realm="Millrace schema registry", charset="UTF-8"' };
  return {
    status: `${status} ${REASONS[status] ?? "Error"}`,
    headers: { "Content-Type": type, "X-Content-Type-Options": "nosniff", ...challenge },
    body,
  };
}

/** Most nodes have no secured listener. */
function loadLogins(): typeof LoginsFile {
  return require("./logins.ts") as typeof LoginsFile;
}
