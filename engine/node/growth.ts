import type { Broker } from "../server/kafka/broker.ts";
import { ConnectionLost } from "../cluster/client/connection_lost.ts";
import { securityTowardsBrokers } from "../cluster/client/peer_security.ts";
import { NetError, SYSTEM_BUFFERS } from "../io/net.ts";
import type { Listener, Net, Socket, SocketHandler } from "../io/net.ts";
import { authorizerSettings } from "../core/config/authorizer_settings.ts";
import type { BrokerConfig } from "../core/config/broker_config.ts";
import { KafkaError, UsageError } from "../core/model/errors.ts";
import { isLoopback } from "../core/config/listener.ts";
import type { OpeningWish } from "../core/model/opening.ts";
import { apiVersionsRequest } from "../core/wire/api/18_api_versions.ts";
import { FRAME_PREFIX_BYTES } from "../core/wire/wire_limits.ts";
import { JoinTarget } from "./join_target.ts";
import { networkAddresses } from "../io/system/network_addresses.ts";
import { checkControllerLogin, configWith } from "./member_settings.ts";
import type { NodeOptions } from "./node.ts";
import { OPENED, freeControllerPort, namedHost, nodeListener, seatProperties } from "./seat.ts";
import type { Properties } from "./seat.ts";
import { writeSeat } from "./seat_file.ts";

type GrowthOptions = Pick<NodeOptions, "adopt" | "config" | "logger"> & { readonly net: Net };

/**
 * Growth: a node that is alone gets ready for others, when the first of them comes.
 *
 *   alone -- `--join` asks, or somebody speaks at the controller's port --> checks --> `opened`
 *
 * What could keep it from serving as one of several is looked at first: a refusal changes nothing.
 *
 * Owner: the node, until it stops. `opened` gets the config with which it is to start again.
 */
export class Growth {
  readonly #options: GrowthOptions;
  readonly #broker: Broker;
  readonly #opened: (config: BrokerConfig) => void;
  #door: Listener | null = null;
  readonly #visitors = new Set<Socket>();
  #underWay: Promise<void> | null = null;

  constructor(options: GrowthOptions, broker: Broker, opened: (config: BrokerConfig) => void) {
    this.#options = options;
    this.#broker = broker;
    this.#opened = opened;
  }

  /** Nodes that are configured as Kafka's are come to the controller's port without asking first. */
  watchControllerPort(): void {
    const { config, logger, net } = this.#options;
    const { host, port } = config.listeners.controllers[0]!;
    try {
      const member = this.#memberConfig(OPENED);
      // Anybody can speak at a port, and a node whose user lacks rights would serve nobody afterwards.
      if (member.listeners.security.size > 0 || authorizerSettings(member) !== null) {
        throw new UsageError("this node is secured: set controller.listener.enable=true to open it");
      }
      const accept = (socket: Socket) => this.#receive(socket, member);
      this.#door = net.listen({ host, port, buffers: SYSTEM_BUFFERS, accept });
    } catch (error) {
      if (!(error instanceof UsageError || error instanceof NetError)) throw error;
      logger.info("the controller's port stays closed", { reason: error.message });
    }
  }

  /** Rejects with UsageError. */
  open(wish: OpeningWish): Promise<void> {
    return (this.#underWay ??= this.#open(wish).catch((error: unknown) => {
      this.#underWay = null;
      const isTold = error instanceof ConnectionLost || error instanceof KafkaError;
      throw isTold ? new UsageError(error.message, { cause: error }) : error;
    }));
  }

  stop(): void {
    this.#door?.stop();
    for (const socket of this.#visitors) socket.close();
  }

  async #open(wish: OpeningWish): Promise<void> {
    const { config, net } = this.#options;
    const { addresses, store } = this.#broker;
    const bound = addresses.find(({ listener }) => listener === nodeListener(config).name)!;
    const address = { host: namedHost(config) ?? await this.#hostOf(wish), port: bound.port };
    const [described] = config.listeners.controllers;
    const below = described === undefined ? bound : { ...described, port: described.port - 1 };
    const controllerPort = this.#door?.port ?? freeControllerPort(net, below, [wish.sparedPort]);
    const seat = { address, controllerPort, servers: [] };
    const properties = seatProperties(config, store.nodeId, seat);
    const member = this.#memberConfig(properties);
    // From now on it has to let itself in, as any other node.
    await new JoinTarget(address, securityTowardsBrokers(member)).describe();
    writeSeat(store.disk, store.dir, seat);
    this.#opened(member);
  }

  /** For a node that listens on every address: from now on all clients are told this one. */
  async #hostOf({ askedHost, reachedHost }: OpeningWish): Promise<string> {
    if (isLoopback(reachedHost)) {
      const certified = await this.#certifiedHost(reachedHost);
      if (certified !== null) return certified;
      throw new UsageError("it listens on every address: join it by the one that its clients use");
    }
    // Certificates are made out to names.
    return (await this.#options.net.resolve(askedHost)).includes(reachedHost) ? askedHost : reachedHost;
  }

  /** The name, or else the address, that clients use for this machine, as far as the certificate shows it. */
  async #certifiedHost(loopback: string): Promise<string | null> {
    const { config, net } = this.#options;
    const identity = this.#broker.gates.get(nodeListener(config).name)?.tls?.identity;
    if (identity === undefined) return null;
    const addresses = networkAddresses();
    for (const name of identity.hostNames) {
      if ((await net.resolve(name)).some((address) => addresses.includes(address))) return name;
    }
    return addresses.length === 0 ? loopback : addresses.find((one) => identity.isValidFor(one)) ?? null;
  }

  #memberConfig(properties: Properties): BrokerConfig {
    if (this.#options.adopt !== undefined) throw new UsageError("start it without --adopt first");
    const member = configWith(this.#options.config, properties);
    securityTowardsBrokers(member);
    checkControllerLogin(member);
    if (!isEasierToEnter(member)) return member;
    const advice = "set controller.listener.enable=true if that is meant";
    throw new UsageError(`its controller listener would be less protected than the others: ${advice}`);
  }

  /** A node asks for the versions first, and tries again by itself. A port scanner does something else. */
  #receive(socket: Socket, member: BrokerConfig): SocketHandler {
    this.#visitors.add(socket);
    return {
      onData: (bytes) => (asksVersions(bytes) ? this.#opened(member) : socket.close()),
      onWritable() {},
      onEnd: () => socket.close(),
      onClose: () => void this.#visitors.delete(socket),
    };
  }
}

function asksVersions(bytes: Uint8Array): boolean {
  return bytes[FRAME_PREFIX_BYTES] === 0 && bytes[FRAME_PREFIX_BYTES + 1] === apiVersionsRequest.apiKey;
}

function isEasierToEnter(config: BrokerConfig): boolean {
  const { controllers, security } = config.listeners;
  const own = nodeListener(config);
  const protocol = security.get(own.name)?.protocol;
  return controllers.some(({ host, name }) =>
    isLoopback(own.host) && !isLoopback(host) ||
    protocol !== undefined && security.get(name)?.protocol !== protocol);
}
