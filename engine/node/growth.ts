import type { Broker } from "../server/kafka/broker.ts";
import { ConnectionLost } from "../cluster/client/connection_lost.ts";
import { securityTowardsBrokers } from "../cluster/client/peer_security.ts";
import { NetError, SYSTEM_BUFFERS } from "../io/net.ts";
import type { Listener, Net, Socket, SocketHandler } from "../io/net.ts";
import { authorizerSettings } from "../core/config/authorizer_settings.ts";
import type { BrokerConfig } from "../core/config/broker_config.ts";
import { KafkaError, UsageError } from "../core/model/errors.ts";
import { isLoopback } from "../core/config/listener.ts";
import type { OpeningRequest } from "../core/model/opening.ts";
import { apiVersionsRequest } from "../core/wire/api/18_api_versions.ts";
import { FRAME_PREFIX_BYTES } from "../core/wire/wire_limits.ts";
import { JoinTarget } from "./join_target.ts";
import { networkAddresses } from "../io/system/network_addresses.ts";
import { checkControllerLogin, configWith } from "./member_settings.ts";
import type { NodeOptions } from "./node.ts";
import {
  OPENED,
  advertisedAddress,
  freeControllerPort,
  namedHost,
  nodeListener,
  memberStateProperties,
} from "./member_state.ts";
import type { Properties } from "./member_state.ts";
import { writeMemberState } from "./member_state_file.ts";

type GrowthOptions = Pick<NodeOptions, "adopt" | "config" | "logger"> & { readonly net: Net };

/**
 * Growth: turns a single node into a cluster member when a second node joins.
 *
 *   single node -- `--join`, or a request on the controller port --> checks --> `opened`
 *
 * All preconditions are checked first, so a rejected join changes nothing.
 *
 * Owner: the node, until it stops. `opened` receives the config to restart with.
 */
export class Growth {
  readonly #options: GrowthOptions;
  readonly #broker: Broker;
  readonly #opened: (config: BrokerConfig) => void;
  #listener: Listener | null = null;
  readonly #connections = new Set<Socket>();
  #opening: Promise<void> | null = null;

  constructor(options: GrowthOptions, broker: Broker, opened: (config: BrokerConfig) => void) {
    this.#options = options;
    this.#broker = broker;
    this.#opened = opened;
  }

  /** Nodes with a Kafka-style configuration connect to the controller port without a `--join` request. */
  watchControllerPort(): void {
    const { config, logger, net } = this.#options;
    const { host, port } = config.listeners.controllers[0]!;
    try {
      const member = this.#memberConfig(OPENED);
      // The trigger is unauthenticated, and a node whose user lacks permissions could not serve after the restart.
      if (member.listeners.security.size > 0 || authorizerSettings(member) !== null) {
        throw new UsageError("this node is secured: set controller.listener.enable=true to open it");
      }
      const accept = (socket: Socket) => this.#receive(socket, member);
      this.#listener = net.listen({ host, port, buffers: SYSTEM_BUFFERS, accept });
    } catch (error) {
      if (!(error instanceof UsageError || error instanceof NetError)) throw error;
      logger.info("the controller's port stays closed", { reason: error.message });
    }
  }

  /** Rejects with UsageError. */
  open(request: OpeningRequest): Promise<void> {
    return (this.#opening ??= this.#open(request).catch((error: unknown) => {
      this.#opening = null;
      const isExpected = error instanceof ConnectionLost || error instanceof KafkaError;
      throw isExpected ? new UsageError(error.message, { cause: error }) : error;
    }));
  }

  stop(): void {
    this.#listener?.stop();
    for (const socket of this.#connections) socket.close();
  }

  async #open(request: OpeningRequest): Promise<void> {
    const { config, net } = this.#options;
    const { addresses, store } = this.#broker;
    const bound = addresses.find(({ listener }) => listener === nodeListener(config).name)!;
    const address = { host: namedHost(config) ?? (await this.#hostOf(request)), port: bound.port };
    const [described] = config.listeners.controllers;
    const below = described === undefined ? bound : { ...described, port: described.port - 1 };
    const controllerPort = this.#listener?.port ?? freeControllerPort(net, below, [request.sparedPort]);
    const memberState = { address, controllerPort, servers: [] };
    const properties = memberStateProperties(config, store.nodeId, memberState);
    const member = this.#memberConfig(properties);
    // As a cluster member, the node must pass its own authentication and authorization.
    await new JoinTarget(advertisedAddress(config, address), securityTowardsBrokers(member)).describe();
    writeMemberState(store.disk, store.dir, memberState);
    this.#opened(member);
  }

  /** Chooses the host that a node with a wildcard listener advertises to all clients from now on. */
  async #hostOf({ askedHost, reachedHost }: OpeningRequest): Promise<string> {
    if (isLoopback(reachedHost)) {
      const certified = await this.#certifiedHost(reachedHost);
      if (certified !== null) return certified;
      throw new UsageError("it listens on every address: join it by the one that its clients use");
    }
    // Prefer the host name, because certificates are issued for names.
    return (await this.#options.net.resolve(askedHost)).includes(reachedHost) ? askedHost : reachedHost;
  }

  /** The name, or else the address, that clients use for this machine, as far as the certificate shows it. */
  async #certifiedHost(loopback: string): Promise<string | null> {
    const { config, net } = this.#options;
    const identity = this.#broker.listenerAuth.get(nodeListener(config).name)?.tls?.identity;
    if (identity === undefined) return null;
    const addresses = networkAddresses();
    for (const name of identity.hostNames) {
      if ((await net.resolve(name)).some((address) => addresses.includes(address))) return name;
    }
    return addresses.length === 0 ? loopback : (addresses.find((one) => identity.isValidFor(one)) ?? null);
  }

  #memberConfig(properties: Properties): BrokerConfig {
    if (this.#options.adopt !== undefined) throw new UsageError("start it without --adopt first");
    const member = configWith(this.#options.config, properties);
    securityTowardsBrokers(member);
    checkControllerLogin(member);
    if (!isControllerLessSecure(member)) return member;
    const advice = "set controller.listener.enable=true if that is meant";
    throw new UsageError(`its controller listener would be less protected than the others: ${advice}`);
  }

  /** A node sends ApiVersions first, unlike a port scanner, and reconnects by itself. */
  #receive(socket: Socket, member: BrokerConfig): SocketHandler {
    this.#connections.add(socket);
    return {
      onData: (bytes) => (isApiVersionsRequest(bytes) ? this.#opened(member) : socket.close()),
      onWritable() {},
      onEnd: () => socket.close(),
      onClose: () => void this.#connections.delete(socket),
    };
  }
}

function isApiVersionsRequest(bytes: Uint8Array): boolean {
  return bytes[FRAME_PREFIX_BYTES] === 0 && bytes[FRAME_PREFIX_BYTES + 1] === apiVersionsRequest.apiKey;
}

function isControllerLessSecure(config: BrokerConfig): boolean {
  const { controllers, security } = config.listeners;
  const own = nodeListener(config);
  const protocol = security.get(own.name)?.protocol;
  return controllers.some(
    ({ host, name }) =>
      (isLoopback(own.host) && !isLoopback(host)) ||
      (protocol !== undefined && security.get(name)?.protocol !== protocol),
  );
}
