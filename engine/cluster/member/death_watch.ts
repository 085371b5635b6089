import type { Lifetime } from "../../io/async/lifetime.ts";
import type { Clock } from "../../io/clock.ts";
import type { Logger } from "../../io/logger.ts";
import { unfencedBrokers } from "../metadata/image.ts";
import type { BrokerImage, EndpointImage, MetadataImage } from "../metadata/image.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { Dialer } from "../../io/tcp_stream.ts";
import { isRefused } from "../raft/peers.ts";
import type { ControllerRole } from "./controller_role.ts";

export interface DeathWatchOptions {
  readonly clock: Clock;
  readonly lifetime: Lifetime;
  readonly dialer: Dialer;
  readonly logger: Logger;
  readonly role: ControllerRole;
  readonly image: () => MetadataImage;
  /** The broker in this process is not watched. */
  readonly ownBrokerId: number | null;
  /** inter.broker.listener.name: the listener least likely to lie behind a proxy. */
  readonly preferredListener: string;
}

/** Where a broker accepted connections in one of its epochs. */
interface Reached {
  readonly epoch: number;
  readonly endpoints: readonly EndpointImage[];
}

/** A broker counts as dead after this many consecutive refused probes. */
const REFUSALS = 2;
const PAUSE_MS = 20;
/** A probe that times out is inconclusive. */
const PROBE_TIMEOUT_MS = 1_000;

/**
 * DeathWatch: distinguishes a dead broker process from a silent one, so failover need not wait for the session timeout.
 *
 *   in service -> reached at its address -- its connection closes, or this controller has just taken over -->
 *   connection refused twice: dead | anything else: the session timeout decides
 *
 * A live host's kernel closes a dead process's sockets and refuses new connections. Refusals count only if the broker
 * was reached at that address before, since a firewall may cause them. Timeouts and resets prove nothing.
 *
 * Owner: a controller, active or not. Errors: none.
 */
export class DeathWatch {
  readonly #options: DeathWatchOptions;
  readonly #reached = new Map<number, Reached>();
  readonly #probing = new Set<number>();

  constructor(options: DeathWatchOptions) {
    this.#options = options;
  }

  /** Every controller calls this for each image, because any of them may become active. */
  follow(image: MetadataImage): void {
    for (const broker of image.brokers.values()) {
      const isKnown = this.#reached.get(broker.id)?.epoch === broker.epoch || this.#probing.has(broker.id);
      if (!broker.fenced && !isKnown && broker.id !== this.#options.ownBrokerId) void this.#reach(broker);
    }
  }

  /** Probes all unfenced brokers after a failover: the previous controller may have died together with one. */
  lookAtAll(): void {
    for (const { id } of unfencedBrokers(this.#options.image())) void this.suspect(id);
  }

  /** Resolves to true when the broker is found dead, and is fenced: see Controller.declareDead. */
  async suspect(brokerId: number): Promise<boolean> {
    const { clock, image, logger, role } = this.#options;
    const broker = image().brokers.get(brokerId);
    const controller = role.active;
    if (controller === null || broker === undefined) return false;
    const reached = this.#reached.get(brokerId);
    if (reached?.epoch !== broker.epoch) return false;
    const sinceMs = clock.monotonicMs();
    if (!(await this.#isGone(reached.endpoints))) return false;
    try {
      const isDead = await controller.declareDead(brokerId, broker.epoch, sinceMs);
      if (isDead && !broker.fenced) logger.warn("a broker is fenced: its process is dead", { brokerId });
      return isDead;
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error; // the session expires anyway
      return false;
    }
  }

  /** The kernel closes a dying process's sockets one by one: the first probe may still find its listener. */
  async #isGone(endpoints: readonly EndpointImage[]): Promise<boolean> {
    const { clock, lifetime } = this.#options;
    const sinceMs = clock.monotonicMs();
    for (let probes = 0, refusals = 0; refusals < REFUSALS; probes++) {
      if (probes > 0) await lifetime.sleep(PAUSE_MS);
      const outcomes = await Promise.all(endpoints.map((endpoint) => this.#probe(endpoint)));
      if (outcomes.every((outcome) => outcome === "refused")) refusals++;
      else if (probes > 0 || clock.monotonicMs() - sinceMs >= PROBE_TIMEOUT_MS) return false;
    }
    return true;
  }

  async #reach(broker: BrokerImage): Promise<void> {
    this.#probing.add(broker.id);
    const preferred = broker.endpoints.filter(({ name }) => name === this.#options.preferredListener);
    let endpoints = await this.#accepting(preferred);
    if (endpoints.length === 0) {
      endpoints = await this.#accepting(broker.endpoints.filter((endpoint) => !preferred.includes(endpoint)));
    }
    if (endpoints.length > 0) this.#reached.set(broker.id, { epoch: broker.epoch, endpoints });
    this.#probing.delete(broker.id);
  }

  async #accepting(endpoints: readonly EndpointImage[]): Promise<EndpointImage[]> {
    const outcomes = await Promise.all(endpoints.map((endpoint) => this.#probe(endpoint)));
    return endpoints.filter((_, at) => outcomes[at] === "there");
  }

  async #probe(endpoint: EndpointImage): Promise<"there" | "refused" | "unknown"> {
    const { dialer, lifetime } = this.#options;
    if (lifetime.isStopped) return "unknown";
    const outcome = dialer.connect(endpoint.host, endpoint.port, { onData() {}, onEnd() {} }).then(
      (stream) => {
        stream.close();
        return "there" as const;
      },
      (error: unknown) => (isRefused(error) ? ("refused" as const) : ("unknown" as const)),
    );
    return lifetime.within(PROBE_TIMEOUT_MS, outcome, () => "unknown" as const);
  }
}
