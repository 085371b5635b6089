import type { MetadataAccess } from "../../cluster/store/metadata_changes.ts";
import { SERVED_APIS, SHARED_APIS } from "./apis.ts";
import { accessTo } from "./access_to.ts";
import type { Access, NodeServices, RequestMeter, ServedApi } from "./call.ts";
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
import type { Problem } from "../../core/model/problem.ts";
import { formatHostAndPort, isLoopback } from "../../core/config/listener.ts";
import type { Listener as ListenerConfig } from "../../core/config/listener.ts";
import { envelopeApi } from "./envelope.ts";
import type { ControllerRole } from "../../cluster/member/controller_role.ts";
import { KafkaServer } from "./kafka_server.ts";

type ControllerApi = ServedApi<NodeServices>;

export interface ControllerListenerOptions {
  readonly net: Net;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly store: MetadataAccess;
  readonly role: ControllerRole;
  /** The quorum and controller APIs, served in addition to the admin APIs. */
  readonly apis: readonly ControllerApi[];
  readonly requestMeter?: RequestMeter;
}

/**
 * ControllerListener: where brokers, other controllers and tools reach this controller.
 *
 * Owner: the controller's process, from `listen` to `stop`. Errors: UsageError from the constructor for unreadable
 * keys, and from `listen` if it cannot bind. A later failure closes only its connection.
 */
export class ControllerListener {
  readonly #options: ControllerListenerOptions;
  readonly #server: KafkaServer;
  readonly #cancelTokenSweep: Cancel;

  constructor(options: ControllerListenerOptions) {
    const { apis, clock, role, store } = options;
    this.#options = options;
    const own = withLater(SHARED_APIS, apis);
    const access = accessTo(store, "controller", own, options.logger);
    const envelope = envelopeApi(role, routerFor(options, own.filter(isEnveloped), access));
    const settings = store.config.listeners;
    const limits = limitsOf(store);
    const router = routerFor(options, [...own, envelope], access);
    const opened = settings.controllers;
    this.#server = new KafkaServer({ ...options, settings, opened, router, config: () => limits });
    this.#cancelTokenSweep = sweepTokens(store, clock);
  }

  /** The security settings of each listener that uses SASL or TLS. */
  get listenerAuth(): KafkaServer["listenerAuth"] {
    return this.#server.listenerAuth;
  }

  problems(): Iterable<Problem> {
    return this.#server.problems();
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
      const text =
        error.code === "EADDRINUSE"
          ? `${address} is in use: stop what listens there, or choose another port for ${name} in listeners`
          : `cannot listen on ${address} for ${name} (${error.code}): choose another address in listeners`;
      throw new UsageError(text, { cause: error });
    }
  }

  /** Drains in-flight requests and closes every connection. */
  async stop(): Promise<void> {
    await this.#server.stop(DRAIN_MS_MAX);
    this.#cancelTokenSweep();
  }
}

/**
 * Uses the static limits, plus dynamic ones that name a controller listener. General dynamic limits apply only to
 * brokers: if one disconnected the voters, there would be no quorum to revert it.
 */
function limitsOf(store: MetadataAccess): ConnectionLimits {
  const fixed = store.config.withDynamic(new Map(), new Map());
  return {
    number: (name) => fixed.number(name),
    text: (name) => fixed.text(name),
    effectiveText: (name) => fixed.effectiveText(name),
    listenerNumber: (listener, name) => store.config.listenerNumber(listener, name),
  };
}

/** Entries in `later` override those with the same API key. */
function withLater(apis: readonly ControllerApi[], later: readonly ControllerApi[]): ControllerApi[] {
  return [...new Map([...apis, ...later].map((served) => [served.api.key, served])).values()];
}

/** The drain timeout at shutdown. Clients without a response by then retry on another controller. */
const DRAIN_MS_MAX = 1_000;

/** What a broker may send in an envelope. */
function isEnveloped({ api }: ControllerApi): boolean {
  const ofBroker = SERVED_APIS.find((served) => served.api === api);
  return ofBroker?.isShared === true || ofBroker?.isForwarded === true;
}

function routerFor(
  { clock, logger, random, requestMeter, store }: ControllerListenerOptions,
  apis: readonly ControllerApi[],
  access: Access | null,
): Router<NodeServices> {
  const services: NodeServices = {
    clock,
    random,
    logger,
    store,
    apis,
    access,
    quotas: new MutationQuotas({ clock, config: () => store.config }, () => store.image),
    requestMeter: requestMeter ?? null,
    get sweptAt() {
      return clock.monotonicMs();
    },
  };
  return new Router(services, apis);
}
