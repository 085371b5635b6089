import { ADMINISTRATORS_APIS } from "./controller_apis.ts";
import type { Administered } from "./administered_store.ts";
import { accessTo } from "./access_to.ts";
import type { Access, RequestMeter, ServedApi, Services } from "./call.ts";
import type { ConnectionLimits } from "../net/connection_limits.ts";
import { MutationQuotas } from "./quotas/mutation_quotas.ts";
import { Router } from "./router.ts";
import { sweepTokens } from "./token_sweep.ts";
import type { Cancel, Clock } from "../../io/clock.ts";
import type { Logger } from "../../io/logger.ts";
import { NetError, SYSTEM_BUFFERS } from "../../io/net.ts";
import type { Net } from "../../io/net.ts";
import type { Random } from "../../io/random.ts";
import { UsageError } from "../../core/model/errors.ts";
import { formatHostAndPort, isLoopback } from "../../core/config/listener.ts";
import type { Listener as ListenerConfig } from "../../core/config/listener.ts";
import { envelopeApi } from "./envelope.ts";
import type { ControllerRole } from "../../cluster/member/controller_role.ts";
import { KafkaServer } from "./kafka_server.ts";

export interface ControllerListenerOptions {
  readonly net: Net;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly store: Administered;
  readonly role: ControllerRole;
  /** What the quorum and the controller answer, beside administrators' requests. */
  readonly apis: readonly ServedApi[];
  readonly requestMeter?: RequestMeter;
}

/**
 * ControllerListener: where brokers, other controllers and tools reach this controller.
 *
 * Owner: the controller's process, from `listen` to `stop`. Errors: UsageError, by the constructor for keys
 * that cannot be read, by `listen` for an address that cannot be had. What goes wrong later ends a
 * connection.
 */
export class ControllerListener {
  readonly #options: ControllerListenerOptions;
  readonly #server: KafkaServer;
  readonly #cancelTokenSweep: Cancel;

  constructor(options: ControllerListenerOptions) {
    const { apis, clock, role, store } = options;
    this.#options = options;
    const ofQuorum = apis.filter(({ api }) => OF_QUORUM.has(api.name));
    const access = accessTo(store, "controller", [...ADMINISTRATORS_APIS, ...apis], options.logger);
    const forwarded = servicesFor(options, withLater(ADMINISTRATORS_APIS, ofQuorum), access);
    const all = withLater(ADMINISTRATORS_APIS, [...apis, envelopeApi(role, forwarded)]);
    const [settings, limits] = [store.config.listeners, limitsOf(store)];
    const router = new Router(servicesFor(options, all, access));
    const opened = settings.controllers;
    this.#server = new KafkaServer({ ...options, settings, opened, router, config: () => limits });
    this.#cancelTokenSweep = sweepTokens(store, clock);
  }

  /** By listener: those that authenticate or encrypt. */
  get gates(): KafkaServer["gates"] {
    return this.#server.gates;
  }

  listen(wanted: ListenerConfig): void {
    const { logger, store } = this.#options;
    const { host, name, port } = wanted;
    try {
      const { address, requiresAuthentication } = this.#server.open(wanted, { buffers: SYSTEM_BUFFERS });
      if (store.config.listeners.security.size === 0 || requiresAuthentication || isLoopback(host)) return;
      const text = "the controller listener has no authentication: anybody who reaches it can connect";
      logger.warn(text, { listener: name, address });
    } catch (error) {
      if (!(error instanceof NetError)) throw error;
      const address = formatHostAndPort(host, port);
      const text = error.code === "EADDRINUSE"
        ? `${address} is in use: stop what listens there, or choose another port for ${name} in listeners`
        : `cannot listen on ${address} for ${name} (${error.code}): choose another address in listeners`;
      throw new UsageError(text, { cause: error });
    }
  }

  /** Answers what is in flight, and closes every connection. */
  async stop(): Promise<void> {
    await this.#server.stop(STOP_ANSWERS_MS_MAX);
    this.#cancelTokenSweep();
  }
}

/**
 * The limits of the properties, and those set at run time for a controller listener by name. A general limit
 * set at run time is for brokers: if it kept the voters apart, no quorum would be left to take it back.
 */
function limitsOf(store: Administered): ConnectionLimits {
  const fixed = store.config.withDynamic(new Map(), new Map());
  return {
    number: (name) => fixed.number(name),
    text: (name) => fixed.text(name),
    effectiveText: (name) => fixed.effectiveText(name),
    listenerNumber: (listener, name) => store.config.listenerNumber(listener, name),
  };
}

/** What the quorum answers, and brokers pass on. */
const OF_QUORUM: ReadonlySet<string> =
  new Set(["AddRaftVoter", "ApiVersions", "DescribeQuorum", "RemoveRaftVoter", "UpdateFeatures"]);

/** The later ones take the place of those before. */
function withLater(apis: readonly ServedApi[], later: readonly ServedApi[]): ServedApi[] {
  return [...new Map([...apis, ...later].map((served) => [served.api.key, served])).values()];
}

/** Whoever is not answered by then asks another controller. */
const STOP_ANSWERS_MS_MAX = 1_000;

/** Of a store without partitions, groups or transactions: no handler of these APIs asks for more. */
type ControllersServices = Pick<
  Services,
  "access" | "quotas" | "requestMeter" | "clock" | "random" | "logger" | "apis" | "sweptAt"
> & {
  readonly store: Administered;
  readonly deletedTopics: Pick<Services["deletedTopics"], "add">;
};

function servicesFor(
  options: ControllerListenerOptions,
  apis: readonly ServedApi[],
  access: Access | null,
): Services {
  const { clock, logger, random, store } = options;
  const services: ControllersServices = {
    clock, random, logger, store, apis, access,
    quotas: new MutationQuotas({ clock, config: () => store.config }, () => store.image),
    requestMeter: options.requestMeter ?? null,
    deletedTopics: { add: () => {} }, // brokers make topics anew, not controllers
    get sweptAt() {
      return clock.monotonicMs();
    },
  };
  return services as unknown as Services;
}
