import type { Broker } from "../../server/kafka/broker.ts";
import { Cluster } from "../../cluster/client/cluster.ts";
import { ConnectionLost } from "../../cluster/client/connection_lost.ts";
import type { Credentials } from "../../cluster/client/sasl_login.ts";
import { DEFAULT_SETTINGS, RemoteBackend } from "../../embed/database/remote/remote_backend.ts";
import { Session } from "../../embed/database/session.ts";
import { ignore } from "../../io/async/wait.ts";
import { isAnyHost } from "../../io/net.ts";
import { openTlsIdentity, ownTlsDialer, tlsDialer } from "../../io/runtime/tls.ts";
import { formatHostAndPort } from "../../core/config/listener.ts";
import { SYSTEM_DIALER } from "../../io/runtime/dialer.ts";
import type { Dialer, TcpStream } from "../../io/tcp_stream.ts";
import type { Entrance } from "./entrance.ts";

const CLIENT_ID = "millrace-page";
/** The response timeout, chosen for interactive use. */
const RESPONSE_TIMEOUT_MS = 30_000;

/** Controller requests get their own connection: responses are ordered, and a leaderless quorum never responds. */
type Purpose = "brokers" | "controllers";

export interface LinkedDatabase {
  readonly backend: RemoteBackend;
  readonly session: Session;
}

/**
 * Link: one web UI user's connections to the cluster. They are ordinary Kafka client connections, so
 * authentication, ACLs and quotas apply, and partitions led by other brokers are reachable.
 *
 * Owner: UserSessions; it can be used again after `close`. Errors: those of `Cluster.connect`.
 */
export class Link {
  readonly #broker: Broker;
  readonly #entrance: Entrance;
  readonly #login: Credentials | null;
  readonly #clusters = new Map<Purpose, Promise<Cluster>>();
  #database: Promise<LinkedDatabase> | null = null;
  #streams = new Set<TcpStream>();

  constructor(broker: Broker, entrance: Entrance, login: Credentials | null) {
    this.#broker = broker;
    this.#entrance = entrance;
    this.#login = login;
  }

  /** Returns a client that has the current address of every broker. */
  async cluster(purpose: Purpose = "brokers"): Promise<Cluster> {
    const connecting = this.#clusters.get(purpose) ?? this.#connect();
    this.#clusters.set(purpose, connecting);
    const cluster = await connecting.catch((error: unknown) => {
      this.close();
      throw error;
    });
    const { image, nodeId } = this.#broker.store;
    for (const id of [...image.brokers.keys(), nodeId]) {
      const address = this.addressOf(id);
      if (address !== undefined) cluster.learn(id, address.host, address.port);
    }
    return cluster;
  }

  /** For the library's code, such as that of job queues. */
  database(): Promise<LinkedDatabase> {
    if (this.#database !== null) return this.#database;
    const connecting = this.connectBackend(CLIENT_ID, RESPONSE_TIMEOUT_MS);
    const opening = connecting.then((backend) => ({ backend, session: new Session(backend) }));
    opening.catch(() => void (this.#database === opening && (this.#database = null)));
    return (this.#database = opening);
  }

  /** A Session on the result closes it. */
  connectBackend(clientId: string, timeoutMs: number): Promise<RemoteBackend> {
    const { clock, codecs, logger, random } = this.#broker;
    const settings = { ...DEFAULT_SETTINGS, clientId, timeoutMs };
    return RemoteBackend.connect({ clock, codecs, logger, random }, this.#server, settings);
  }

  /** Returns the broker's advertised address. */
  addressOf(id: number): { readonly host: string; readonly port: number } | undefined {
    const { config, image, nodeId } = this.#broker.store;
    const { listener } = this.#entrance;
    if (id !== nodeId) return image.brokers.get(id)?.endpoints.find(({ name }) => name === listener);
    const { host, port } = config.listeners.advertised.get(listener) ?? this.#own;
    return { host, port: port === 0 ? this.#own.port : port };
  }

  /** The address from which this node's listener sees the web UI connect. */
  get ownAddress(): string {
    return this.#own.host === "localhost" ? "127.0.0.1" : this.#own.host;
  }

  get #server(): { readonly servers: string; readonly dialer: Dialer; readonly login?: Credentials } {
    const { host, port } = this.#own;
    const login = this.#login;
    return { servers: formatHostAndPort(host, port), dialer: this.#dialer(), ...(login !== null && { login }) };
  }

  close(): void {
    const streams = this.#streams;
    this.#streams = new Set();
    this.#clusters.clear();
    this.#database?.then(({ session }) => session.close()).catch(ignore);
    this.#database = null;
    for (const stream of streams) stream.close();
  }

  get #own() {
    const { host, port } = this.#broker.addresses.find((each) => each.listener === this.#entrance.listener)!;
    return { host: isAnyHost(host) ? "127.0.0.1" : host, port };
  }

  #connect(): Promise<Cluster> {
    const { servers, ...options } = this.#server;
    return Cluster.connect(servers, CLIENT_ID, this.#broker.clock, {
      ...options,
      answerMsMax: RESPONSE_TIMEOUT_MS,
      asksOwnApis: true,
    });
  }

  #dialer(): Dialer {
    const { config, nodeId } = this.#broker.store;
    const { tls } = this.#entrance;
    // Omit this node's key, which would authenticate the user as a broker.
    const settings = tls && { ...tls, keystore: null };
    // The fallback keeps this node reachable if the trust store cannot be loaded.
    const identity = settings && openTlsIdentity(settings, { fallback: { ...settings, truststore: null } });
    const checksHost = config.effectiveText("ssl.endpoint.identification.algorithm") !== "";
    const toSelf = identity === null ? SYSTEM_DIALER : ownTlsDialer(identity);
    const toOthers = identity === null ? SYSTEM_DIALER : tlsDialer(identity, checksHost);
    const own = this.#own;
    const streams = this.#streams;
    return {
      connect: async (host, port, { onData, onEnd }) => {
        let stream: TcpStream | null = null;
        const ended = (error: Error | null) => {
          if (stream !== null) streams.delete(stream);
          onEnd(error);
        };
        const events = { onData, onEnd: ended };
        // This node's advertised address may be unreachable from inside its container.
        const isSelf = [own, this.addressOf(nodeId)!].some((one) => one.host === host && one.port === port);
        stream = isSelf ? await toSelf.connect(own.host, own.port, events) : await toOthers.connect(host, port, events);
        streams.add(stream);
        if (streams === this.#streams) return stream;
        stream.close();
        throw new ConnectionLost("the web UI has closed its connections");
      },
    };
  }
}
