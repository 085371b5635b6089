/** The web UI's listener. The rest of the web UI is loaded on the first request. */
import { isSameData } from "../../core/base/same_data.ts";
import type { Broker } from "../../server/kafka/broker.ts";
import { serveHttp } from "../../server/net/http.ts";
import type { HttpRequest } from "../../server/net/http.ts";
import { NetError, SYSTEM_BUFFERS, isAnyHost } from "../../io/net.ts";
import type { Listener, Net, TlsListening } from "../../io/net.ts";
import { UsageError } from "../../core/model/errors.ts";
import { formatHostAndPort, isLoopback } from "../../core/config/listener.ts";
import { parseAddress } from "../../core/config/member_config.ts";
import type { RegistrySettings } from "../../tools/client/registry/registry_settings.ts";
import { entranceOf } from "../../tools/ui/entrance.ts";
import type { Entrance } from "../../tools/ui/entrance.ts";
import type * as UiHandlerModule from "../../tools/ui/ui_handler.ts";
import { UI_LIMITS, processUse } from "../../tools/ui/ui_host.ts";
import type { Host } from "../../tools/ui/pulse.ts";
import type { Flags } from "../../tools/shell/command.ts";
import { DEFAULT_HOST } from "../../tools/shell/listener_flags.ts";
import type * as RegistryFiles from "../../tools/shell/registry_file.ts";
import { releaseVersion } from "../../io/system/version.ts";

/** Avoids the ports commonly used for additional brokers, controllers and exporters. */
const UI_PORT = 9480;
const TOKEN_VARIABLE = "MILLRACE_PAGE_TOKEN";

/** A node reopens its store when another node joins, and the URL that it printed must stay valid. */
let printed: UiAddress | null = null;

export interface UiAddress {
  readonly port: number;
  readonly token: string;
}

/** For a broker that its supervisor has restarted. */
export function keepUiAddress(address: UiAddress | null): void {
  printed = address;
}

export const UI_FLAGS = {
  "page-port": {
    kind: "text",
    value: "PORT",
    help: `web UI port, HOST:PORT or off (default ${UI_PORT}, or a free port if taken)`,
  },
  "page-name": { kind: "list", value: "NAME", help: "host name allowed for the web UI, the registry and /metrics" },
  "page-registry": { kind: "text", value: "URL", help: "external schema registry for the web UI" },
  "page-registry-config": { kind: "text", value: "FILE", help: "properties file with that registry's login and CA" },
} as const;

export interface UiPlan {
  readonly host: string;
  /** The web UI binds the first free port. */
  readonly ports: readonly number[];
  readonly names: readonly string[];
  /** If null, a token is generated. */
  readonly token: string | null;
  readonly externalRegistry: RegistrySettings | null;
}

export interface ServedUi {
  /** The line to print at startup. */
  readonly line: string;
  readonly address: UiAddress;
  stop(): void;
}

/** Returns null if the web UI is off. Throws UsageError, including when the requested port is unavailable. */
export function planUi(flags: Flags, probe: Net): UiPlan | null {
  const text = flags.text("page-port");
  const externalRegistry = externalRegistryOf(flags);
  if (text === "off") {
    if (externalRegistry === null) return null;
    throw new UsageError("--page-registry is for the web UI, which --page-port off disables: give one of them");
  }
  const token = process.env[TOKEN_VARIABLE] || null;
  if (token !== null && !/^[!-~]{16,256}$/.test(token)) {
    throw new UsageError(`${TOKEN_VARIABLE}: give 16 to 256 characters of ASCII, without spaces`);
  }
  const names = flags.list("page-name");
  if (text === undefined) {
    return { host: DEFAULT_HOST, ports: flags.port("port") === 0 ? [0] : [UI_PORT, 0], names, token, externalRegistry };
  }
  const { host, port } = parseAddress(text) ?? { host: DEFAULT_HOST, port: flags.port("page-port")! };
  try {
    probe.listen({ host, port, buffers: SYSTEM_BUFFERS, accept: () => null }).stop();
  } catch (error) {
    if (!(error instanceof NetError)) throw error;
    throw new UsageError(`--page-port ${text}: ${error.message} (${error.code}): choose another`, { cause: error });
  }
  return { host, ports: [port], names, token, externalRegistry };
}

function externalRegistryOf(flags: Flags): RegistrySettings | null {
  const url = flags.text("page-registry");
  const path = flags.text("page-registry-config");
  if (url === undefined && path === undefined) return null;
  const { registryOfFlag } = require("../../tools/shell/registry_file.ts") as typeof RegistryFiles;
  return registryOfFlag("page-registry", url, path === undefined ? null : { flag: "page-registry-config", path });
}

/** Must run after all other ports are bound. Returns null if no port is available; the broker then has no web UI. */
export function serveUi(plan: UiPlan, broker: Broker, net: Net, neighbours: Host["neighbours"]): ServedUi | null {
  const { externalRegistry, host } = plan;
  const { listeners } = broker.store.config;
  const entrance = entranceNow(broker, host);
  const token = plan.token ?? printed?.token ?? broker.random.uuid();
  const names = [host, ...plan.names, ...Array.from(listeners.advertised.values(), (each) => each.host)];
  let ui: UiHandlerModule.UiHandler | null = null;
  let uiEntrance: Entrance = entrance;
  const respond = async (request: HttpRequest) => {
    const { UiHandler } = require("../../tools/ui/ui_handler.ts") as typeof UiHandlerModule;
    const now = entranceNow(broker, host);
    if (ui === null || !isSameEntrance(now, uiEntrance)) {
      ui?.stop(); // its sessions and connections were admitted under the old settings
      ui = new UiHandler({
        broker,
        entrance: now,
        token,
        names,
        version: releaseVersion(),
        use: processUse,
        neighbours,
        externalRegistry,
      });
      uiEntrance = now;
    }
    return ui.respond(request);
  };
  const ofListener = broker.listenerAuth.get(entrance.listener)?.tls ?? null;
  const tls = isLoopback(host) || ofListener === null ? null : encrypted(ofListener);
  let listener: Listener | null = null;
  for (const port of new Set([printed?.port ?? plan.ports[0], ...plan.ports])) {
    try {
      listener ??= serveHttp(net, { host, port, respond, ...UI_LIMITS, ...(tls !== null && { tls }) });
    } catch (error) {
      if (!(error instanceof NetError)) throw error;
      if (port === plan.ports.at(-1)) broker.logger.warn(`the web UI did not start: ${error.message} (${error.code})`);
    }
  }
  if (listener === null) return null;
  printed = { port: listener.port, token };
  if (!isLoopback(host) && tls === null) {
    broker.logger.warn("the web UI is reachable from other machines in the clear: put it behind a TLS proxy");
  }
  const address = formatHostAndPort(isAnyHost(host) ? DEFAULT_HOST : host, listener.port);
  const secret = entrance.entry === "token" && plan.token === null ? `#token=${token}` : "";
  return {
    line: `page: ${tls === null ? "http" : "https"}://${address}/${secret}\n`,
    address: printed,
    stop() {
      listener.stop();
      ui?.stop();
    },
  };
}

/** Includes security settings that were changed at run time. */
function entranceNow({ listenerAuth, store }: Broker, host: string): Entrance {
  const security = new Map(Array.from(listenerAuth, ([name, auth]) => [name, auth.security]));
  return entranceOf({ ...store.config.listeners, security }, host);
}

/** Ignores the keystore, because the web UI never uses the listener's key as a client. */
function isSameEntrance(one: Entrance, other: Entrance): boolean {
  const keyless = ({ tls, ...rest }: Entrance) => [rest, tls && { ...tls, keystore: null, keyPassword: null }];
  return isSameData(keyless(one), keyless(other));
}

/** Uses the listener's current certificate, so reloads apply to the web UI too. */
function encrypted(listener: TlsListening): TlsListening {
  return {
    get identity() {
      return listener.identity;
    },
    clientAuth: "none",
  };
}
