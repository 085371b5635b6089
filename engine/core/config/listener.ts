import { SECURITY_PROTOCOLS, readListenerSecurity } from "./listener_security.ts";
import type { ListenerSecurity, SecurityProtocol } from "./listener_security.ts";
import type { SettingText } from "./tls_settings.ts";

/**
 * Where a broker listens and what it tells clients: Kafka's `listeners`, `advertised.listeners`,
 * `listener.security.protocol.map` and `controller.listener.names`. A listener that promises encryption or
 * authentication and cannot have it is refused, never served without it.
 */
export interface Listener {
  /** In capitals, as Kafka normalises names. */
  readonly name: string;
  /** A host name, an address without brackets, or "" for every address. */
  readonly host: string;
  readonly port: number;
}

export interface ListenerSettings {
  /** Served to clients. */
  readonly listeners: readonly Listener[];
  /** By listener name, only where configured: otherwise the address is the one the client reached. */
  readonly advertised: ReadonlyMap<string, Listener>;
  /** Named by `controller.listener.names`. Not opened where this process is the whole quorum. */
  readonly controllers: readonly Listener[];
  /** By listener, of those that this process opens and that are not PLAINTEXT. */
  readonly security: ReadonlyMap<string, ListenerSecurity>;
}

export interface ListenerTexts {
  readonly listeners: readonly string[];
  readonly advertised: readonly string[];
  readonly controllerNames: readonly string[];
  /** "NAME:PROTOCOL,NAME:PROTOCOL" */
  readonly protocolMap: string;
  /** Any other setting, for the listeners that need keys and users. */
  readonly textOf: SettingText;
}

export const EVERY_ADDRESS: ReadonlySet<string> = new Set(["0.0.0.0", "::", "0:0:0:0:0:0:0:0"]);
export const PORT_MAX = 65_535;
const LISTENER_PATTERN = /^([^:/]+):\/\/(?:\[([0-9a-fA-F:.%a-z]+)\]|([^[\]:]*)):(\d+)$/;

/** The listener that `NAME://host:port` spells (`[...]` around IPv6), or null. */
export function parseListener(text: string): Listener | null {
  const match = LISTENER_PATTERN.exec(text.trim());
  if (match === null) return null;
  const port = Number(match[4]);
  if (port > PORT_MAX) return null;
  return { name: match[1]!.toUpperCase(), host: match[2] ?? match[3]!, port };
}

/** The address that a listener advertises. Null if the configs name no host for it. */
export function advertisedListener(
  config: { effectiveText(name: string): string | null },
  name: string,
): Listener | null {
  const listener = ["advertised.listeners", "listeners"]
    .flatMap((setting) => (config.effectiveText(setting) ?? "").split(",").map(parseListener))
    .find((each) => each?.name === name);
  return !listener || listener.host === "" || EVERY_ADDRESS.has(listener.host) ? null : listener;
}

/** `NAME://host:port`, with brackets around IPv6. */
export function formatListener(listener: Listener): string {
  return `${listener.name}://${formatHostAndPort(listener.host, listener.port)}`;
}

export function formatHostAndPort(host: string, port: number): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}

/** True for hosts that only this machine can reach. */
export function isLoopback(host: string): boolean {
  return host === "localhost" || host === "::1" || /^127\.\d+\.\d+\.\d+$/.test(host);
}

/** Whether 0.0.0.0 may take the IPv6 side of its port: not if another listener has that. */
export function mayServeIpv6({ name, port }: Listener, settings: ListenerSettings): boolean {
  const { controllers, listeners } = settings;
  return port === 0 || [...listeners, ...controllers].every((one) => one.name === name || one.port !== port);
}

/** Which of its listeners a process opens: those of clients, those of a controller, or both. */
export interface OpenedListeners {
  readonly ofClients: boolean;
  readonly ofControllers: boolean;
}

const CLIENTS_ALONE: OpenedListeners = { ofClients: true, ofControllers: false };

/** Adds one line to `problems` for each thing that is wrong; what is returned then is of no use. */
export function parseListeners(
  texts: ListenerTexts,
  problems: string[],
  { ofClients, ofControllers } = CLIENTS_ALONE,
): ListenerSettings {
  const all = parseEach("listeners", texts.listeners, problems);
  const protocols = parseProtocolMap(texts.protocolMap, problems);
  const controllerNames = new Set(texts.controllerNames.map((name) => name.toUpperCase()));
  const listeners = all.filter((listener) => !controllerNames.has(listener.name));
  const controllers = all.filter((listener) => controllerNames.has(listener.name));
  if (ofClients && all.length > 0 && listeners.length === 0) {
    problems.push("listeners: every listener is named by controller.listener.names; clients need one");
  }
  checkDistinct(all, problems);
  const security = new Map<string, ListenerSecurity>();
  // A controller listener that the map leaves out is PLAINTEXT only where nothing else is secured.
  const isSecured = [...protocols].some(([name, protocol]) =>
    protocol !== "PLAINTEXT" && (name !== protocol || all.some((listener) => listener.name === name)));
  for (const { name } of ofControllers ? all : listeners) {
    const isOfController = controllerNames.has(name);
    const protocol = protocols.get(name) ?? (isOfController && !isSecured ? "PLAINTEXT" : undefined);
    if (protocol === undefined) {
      const advice = isOfController ? `: add ${name}:SASL_SSL or ${name}:SSL, or ${name}:PLAINTEXT` : "";
      problems.push(`listeners: no protocol for ${name} in listener.security.protocol.map${advice}`);
    } else if (protocol !== "PLAINTEXT") {
      security.set(name, readListenerSecurity(name, protocol, texts.textOf, problems));
    }
  }
  const advertised = parseAdvertised(texts, listeners, controllerNames, problems);
  return { listeners, advertised, controllers, security };
}

function parseEach(key: string, texts: readonly string[], problems: string[]): Listener[] {
  const parsed: Listener[] = [];
  for (const text of texts) {
    const listener = parseListener(text);
    if (listener !== null) parsed.push(listener);
    else problems.push(`${key}: "${text}" is not NAME://host:port, as in PLAINTEXT://[::1]:9092`);
  }
  return parsed;
}

/** The protocol of the listener `name`, or undefined. */
export function protocolOf(name: string, protocolMap: string): SecurityProtocol | undefined {
  return parseProtocolMap(protocolMap, []).get(name);
}

/** A listener that is named like a protocol has that one, unless the map says otherwise. */
function parseProtocolMap(text: string, problems: string[]): Map<string, SecurityProtocol> {
  const protocols = new Map<string, SecurityProtocol>(SECURITY_PROTOCOLS.map((name) => [name, name]));
  for (const entry of text.split(",").map((part) => part.trim()).filter((part) => part !== "")) {
    const [name, text, ...rest] = entry.split(":");
    const protocol = SECURITY_PROTOCOLS.find((one) => one === text);
    if (name === undefined || protocol === undefined || rest.length > 0) {
      const wanted = `NAME:PROTOCOL (${SECURITY_PROTOCOLS.join(", ")})`;
      problems.push(`listener.security.protocol.map: "${entry}" is not ${wanted}`);
    } else protocols.set(name.toUpperCase(), protocol);
  }
  return protocols;
}

function checkDistinct(listeners: readonly Listener[], problems: string[]): void {
  const names = new Set<string>();
  for (const [index, listener] of listeners.entries()) {
    if (names.has(listener.name)) {
      problems.push(`listeners: the name ${listener.name} occurs twice`);
    }
    names.add(listener.name);
    const clash = listeners.slice(0, index).find((other) => sameSocket(other, listener));
    if (clash !== undefined) {
      problems.push(`listeners: ${clash.name} and ${listener.name} share the port ${listener.port}`);
    }
  }
}

function sameSocket(one: Listener, other: Listener): boolean {
  if (one.port === 0 || one.port !== other.port) return false;
  return one.host === other.host || one.host === "" || other.host === "";
}

function parseAdvertised(
  texts: ListenerTexts,
  listeners: readonly Listener[],
  controllerNames: ReadonlySet<string>,
  problems: string[],
): Map<string, Listener> {
  const advertised = new Map<string, Listener>();
  for (const listener of parseEach("advertised.listeners", texts.advertised, problems)) {
    if (controllerNames.has(listener.name)) continue;
    if (!listeners.some((candidate) => candidate.name === listener.name)) {
      problems.push(`advertised.listeners: ${listener.name} is not among the listeners`);
    } else if (EVERY_ADDRESS.has(listener.host) || listener.host === "") {
      problems.push(`advertised.listeners: ${formatListener(listener)} is no address a client can reach`);
    } else if (advertised.has(listener.name)) {
      problems.push(`advertised.listeners: the name ${listener.name} occurs twice`);
    } else advertised.set(listener.name, listener);
  }
  return advertised;
}

/** One spelling for the names that are known to mean the same machine without a lookup. */
export function canonicalHost(host: string): string {
  const name = host.toLowerCase();
  return name === "localhost" || name === "::1" ? "127.0.0.1" : name;
}
