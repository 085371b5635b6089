import type { BrokerConfig } from "../../core/config/broker_config.ts";
import { formatHostAndPort, mayServeIpv6 } from "../../core/config/listener.ts";
import type { Listener as ListenerConfig, ListenerSettings } from "../../core/config/listener.ts";
import type { Problem } from "../../core/model/problem.ts";
import type { MetadataImage } from "../../cluster/metadata/image.ts";
import type { ListenOptions, Socket } from "../../io/net.ts";
import type { Standing } from "../net/reserve.ts";
import { Server } from "../net/server.ts";
import type { ServerOptions } from "../net/server.ts";
import type { Endpoint } from "./call.ts";
import { KafkaConnection } from "./kafka_connection.ts";
import type { Dispatcher } from "./kafka_connection.ts";
import type * as ListenerAuthModule from "./listener_auth.ts";
import type { ListenerAuth } from "./listener_auth.ts";

export interface KafkaServerOptions extends Omit<
  ServerOptions<KafkaConnection>,
  "authenticates" | "connect" | "listeners" | "onSweep"
> {
  /** All listeners of the node, and those of them that this server opens. */
  readonly settings: ListenerSettings;
  readonly opened: readonly ListenerConfig[];
  /** Provides the current configuration and metadata. */
  readonly store: { readonly config: BrokerConfig; readonly image: MetadataImage };
  readonly router: Dispatcher;
  /** Decides whether an authenticated client keeps a connection that is reserved for `peers`. */
  readonly standingOf?: (connection: KafkaConnection) => Standing;
  readonly onSweep?: ServerOptions<KafkaConnection>["onSweep"];
}

/** One address that is served. */
export interface BoundListener {
  readonly port: number;
  /** HOST:PORT, for messages. */
  readonly address: string;
  readonly requiresAuthentication: boolean;
}

/**
 * KafkaServer: a Server that speaks Kafka's protocol on a node's listeners, each with its TLS and
 * authentication. Brokers and controllers differ only in their router.
 *
 * Errors: the constructor throws UsageError for keys that cannot be read.
 */
export class KafkaServer extends Server<KafkaConnection> {
  /** The security settings of each listener that uses SASL or TLS. */
  readonly listenerAuth: ReadonlyMap<string, ListenerAuth>;
  readonly #settings: ListenerSettings;

  constructor(options: KafkaServerOptions) {
    const listenerAuth = authByListenerOf(options);
    super({
      ...options,
      listeners: options.opened.map(({ name }) => name),
      authenticates: (listener) => listenerAuth.get(listener)?.asks === true,
      connect: (host, socket, listener) => connect(options, listenerAuth.get(listener), { host, socket, listener }),
      onSweep(nowMs) {
        for (const auth of listenerAuth.values()) auth.sweep();
        options.onSweep?.(nowMs);
      },
    });
    this.listenerAuth = listenerAuth;
    this.#settings = options.settings;
  }

  /** Throws NetError. */
  open(wanted: ListenerConfig, tuning: Pick<ListenOptions, "backlog" | "buffers" | "networkThreads">): BoundListener {
    const { host, name } = wanted;
    const auth = this.listenerAuth.get(name);
    const { isDualStack, port } = this.listen(name, {
      ...tuning,
      host,
      port: wanted.port,
      withIpv6: mayServeIpv6(wanted, this.#settings),
      ...(auth?.tls != null && { tls: auth.tls }),
    });
    if (host === "0.0.0.0" && isDualStack === true) {
      this.logger.info("0.0.0.0 serves IPv6 too, as in Kafka", { listener: name });
    }
    return { port, address: formatHostAndPort(host, port), requiresAuthentication: auth?.asks === true };
  }

  override *problems(): Generator<Problem, void, undefined> {
    yield* super.problems();
    for (const { tls } of this.listenerAuth.values()) yield* tls?.problems() ?? [];
  }
}

/** Loads TLS and SASL lazily, because most nodes have no secured listener. */
function authByListenerOf({ clock, logger, opened, settings, store }: KafkaServerOptions): Map<string, ListenerAuth> {
  const options = { clock, logger, image: () => store.image, configNow: () => store.config };
  return new Map(
    opened
      .filter(({ name }) => settings.security.has(name))
      .map(({ name }) => {
        const { ListenerAuth: Auth } = require("./listener_auth.ts") as typeof ListenerAuthModule;
        return [name, new Auth(name, settings.security.get(name)!, options)];
      }),
  );
}

interface Arrival {
  readonly host: Server<KafkaConnection>;
  readonly socket: Socket;
  readonly listener: string;
}

function connect(options: KafkaServerOptions, auth: ListenerAuth | undefined, arrival: Arrival) {
  const { host, socket } = arrival;
  const authenticator = auth?.authenticator(options.router, socket) ?? null;
  const endpoint = endpointOf(options, auth, arrival);
  const connection = new KafkaConnection(host, socket, endpoint, authenticator ?? options.router);
  authenticator?.watch(connection, () => host.authenticated(connection, options.standingOf ?? (() => "client")));
  return connection;
}

/** Returns the endpoint to advertise: the configured one, or else the one that this client connected to. */
function endpointOf(
  { opened, settings }: KafkaServerOptions,
  auth: ListenerAuth | undefined,
  { listener: listenerName, socket }: Arrival,
): Endpoint {
  const advertised = settings.advertised.get(listenerName);
  if (advertised !== undefined) {
    const port = advertised.port === 0 ? socket.localPort : advertised.port;
    return { host: advertised.host, port, listenerName };
  }
  const tls = auth?.tls ?? null;
  if (tls === null) return { host: socket.localAddress, port: socket.localPort, listenerName };
  const named = opened.find(({ name }) => name === listenerName)!.host;
  let host: string | undefined;
  return {
    // The SNI name is known only after the handshake.
    get host() {
      return (host ??= tls.hostFor(socket.identity?.serverName ?? null, socket.localAddress, named));
    },
    port: socket.localPort,
    listenerName,
  };
}
