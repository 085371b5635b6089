import { copiedBytes } from "../balance/layout.ts";
import { MOVES_AT_ONCE, Mover, SILENCE_MS_MAX } from "../balance/mover.ts";
import type { MoveProgress } from "../balance/mover.ts";
import { balanceSteps } from "../balance/plan_balance.ts";
import { survey } from "../balance/survey.ts";
import { foreignMoves } from "../balance/throttles.ts";
import type { Client } from "../client/client.ts";
import { ConnectionLost } from "../client/connection_lost.ts";
import { FollowedSecurity } from "../client/followed_security.ts";
import { connectPeer } from "../client/peer_security.ts";
import type { Controller } from "../controller/controller.ts";
import { configRecord } from "../metadata/configs/topic_configs.ts";
import { ConfigResourceType } from "../metadata/image.ts";
import type { MetadataImage } from "../metadata/image.ts";
import { isActive, isCordoned } from "../metadata/plans/placement.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import { quorumPlace } from "../../core/config/member_config.ts";
import { KafkaError, UsageError } from "../../core/model/errors.ts";
import { Lifetime } from "../../io/async/lifetime.ts";
import { SLICE_MS, Turn, endOfTick } from "../../io/async/turn.ts";
import type { Clock } from "../../io/clock.ts";
import type { Logger } from "../../io/logger.ts";
import type { Dialer } from "../../io/tcp_stream.ts";
import type { ControllerRole } from "./controller_role.ts";
import { localBalanceAdmin } from "./local_balance_admin.ts";

export interface AutoRebalancerOptions {
  readonly clock: Clock;
  readonly config: BrokerConfig;
  readonly dialer: Dialer;
  readonly clusterId: string;
  readonly logger: Logger;
  readonly role: ControllerRole;
  readonly image: () => MetadataImage;
}

/** The cluster-wide config that lists the brokers of the last completed rebalance. */
const BALANCED_BROKERS = "auto.replica.rebalance.brokers";
const CHECK_MS = 500;
const RETRY_MS = 10_000;
const RESPONSE_MS_MAX = 30_000;
const PROGRESS_MS = 10_000;

/**
 * AutoRebalancer: rebalances when a broker is in service that the last completed rebalance did not include. That list
 * is in the metadata, so a new controller resumes an unfinished rebalance, and a restart alone starts none.
 *
 * Owner: a ControllerNode with auto.replica.rebalance.enable, from `start` to `stop`. Errors: the constructor throws
 * UsageError for invalid inter-broker security; failures of a run are logged and retried.
 */
export class AutoRebalancer {
  readonly #options: AutoRebalancerOptions;
  readonly #lifetime: Lifetime;
  readonly #security: FollowedSecurity;

  constructor(options: AutoRebalancerOptions) {
    const { clock, image, role } = options;
    this.#options = options;
    this.#lifetime = new Lifetime(clock);
    this.#security = new FollowedSecurity("brokers", options, () => role.configOf(image()));
  }

  start(): void {
    this.#lifetime.track(this.#watch());
  }

  stop(): void {
    this.#lifetime.stop();
  }

  async #watch(): Promise<void> {
    const { clock, config, image, logger, role } = this.#options;
    let seen: string | null = null;
    let seenBy: Controller | null = null;
    let dueMs: number = 0;
    for (; !this.#lifetime.isStopped; await this.#lifetime.sleep(CHECK_MS)) {
      const membership = membershipOf(image());
      const controller = role.active;
      if (membership !== seen || controller !== seenBy) {
        [seen, seenBy] = [membership, controller];
        dueMs = clock.monotonicMs() + config.number("auto.replica.rebalance.delay.ms");
      }
      if (controller === null) continue;
      try {
        await this.#forgetDeparted(controller);
        if (membership === null || clock.monotonicMs() < dueMs) continue;
        if (!(await this.#rebalanceIfDue(controller, membership))) dueMs = clock.monotonicMs() + RETRY_MS;
      } catch (error) {
        if (![KafkaError, UsageError, ConnectionLost].some((kind) => error instanceof kind)) throw error;
        if (!this.#lifetime.isStopped)
          logger.warn("the automatic rebalance is postponed", { reason: (error as Error).message });
        dueMs = clock.monotonicMs() + RETRY_MS;
      }
    }
  }

  /** A broker that was drained or removed counts as added when it returns. */
  async #forgetDeparted(controller: Controller): Promise<void> {
    const image = this.#options.image();
    const balanced = balancedBrokers(image);
    const remaining = balanced.intersection(usableBrokers(image));
    if (remaining.size < balanced.size) await recordBalanced(controller, remaining);
  }

  /** Returns false if a rebalance is due and must wait for somebody else's reassignment. */
  async #rebalanceIfDue(active: Controller, membership: string): Promise<boolean> {
    const { clock, config, image, logger, role } = this.#options;
    const brokers = usableBrokers(image());
    if (brokers.isSubsetOf(balancedBrokers(image()))) return true;
    const controller = (): Controller => {
      if (this.#lifetime.isStopped || role.active !== active)
        throw new UsageError("this node is no longer the active controller");
      if (membershipOf(image()) !== membership) throw new UsageError("a broker has stopped, joined or been drained");
      return active;
    };
    const sleep = (ms: number): Promise<void> => this.#lifetime.sleep(ms).then(() => void controller());
    const clients = new Map<number, Client>();
    const turn = new Turn(clock, SLICE_MS, { pause: () => endOfTick(clock).then(() => void controller()) });
    const connect = async (id: number): Promise<Client> => {
      if (clients.get(id)?.isLost !== false) clients.set(id, await this.#connect(id));
      return clients.get(id)!;
    };
    const admin = localBalanceAdmin(controller, image, connect, turn);
    try {
      const { layout, running } = await survey(admin, sleep, turn);
      if ((await foreignMoves(admin, running, "controller")).length > 0) return false;
      const { moves } = await turn.finish(balanceSteps(layout));
      const all = [...running, ...moves];
      if (all.length > 0)
        logger.info("an automatic rebalance starts", {
          partitions: all.length,
          resumed: running.length,
          bytes: copiedBytes(all),
        });
      // An interrupted run stays due and removes its throttles, even if the brokers that caused it have left.
      if (all.length > 0) await recordBalanced(controller(), new Set());
      let loggedMs = clock.monotonicMs();
      const progress = (fields: MoveProgress): void => {
        if (clock.monotonicMs() - loggedMs < PROGRESS_MS) return;
        loggedMs = clock.monotonicMs();
        logger.info("the automatic rebalance is in progress", { ...fields });
      };
      const warn = (reason: string): void => logger.warn("the automatic rebalance is slowed down", { reason });
      const limits = {
        rate: config.number("auto.replica.rebalance.throttle"),
        movesAtOnce: MOVES_AT_ONCE,
        silenceMsMax: SILENCE_MS_MAX,
      };
      await new Mover(
        { ...limits, admin, clock, sleep, rebalancer: "controller", progress, warn },
        moves,
        running,
      ).run();
      await recordBalanced(controller(), brokers);
      if (all.length > 0) logger.info("the automatic rebalance is complete");
      return true;
    } finally {
      for (const client of clients.values()) client.close();
    }
  }

  #connect(id: number): Promise<Client> {
    const { clock, clusterId, config, dialer, image } = this.#options;
    const listener = quorumPlace(config).interBrokerListener;
    const broker = image().brokers.get(id);
    if (broker === undefined) throw new UsageError(`broker ${id} was removed`);
    const endpoint = broker.endpoints.find(({ name }) => name === listener);
    if (endpoint === undefined)
      throw new UsageError(
        `broker ${id} has no listener ${listener}: set inter.broker.listener.name on the controllers`,
      );
    const peer = { host: endpoint.host, port: endpoint.port, clusterId, nodeId: id };
    const clientId = `rebalancer-${config.nodeId}`;
    return connectPeer(
      { ...peer, clientId, clock, dialer, answerMsMax: RESPONSE_MS_MAX, lifetime: this.#lifetime },
      this.#security.current,
    );
  }
}

/** Changes whenever a broker joins, restarts or is drained. Null while one that is not drained is down. */
function membershipOf(image: MetadataImage): string | null {
  const brokers = Array.from(usableBrokers(image), (id) => image.brokers.get(id)!);
  return brokers.every(isActive) ? brokers.map(({ epoch }) => epoch).join() : null;
}

function usableBrokers(image: MetadataImage): Set<number> {
  return new Set([...image.brokers.values()].filter((broker) => !isCordoned(image, broker)).map(({ id }) => id));
}

function balancedBrokers(image: MetadataImage): Set<number> {
  return new Set(image.configs(ConfigResourceType.BROKER, "").get(BALANCED_BROKERS)?.match(/\d+/g)?.map(Number));
}

async function recordBalanced(controller: Controller, ids: ReadonlySet<number>): Promise<void> {
  const records = [configRecord(ConfigResourceType.BROKER, "", BALANCED_BROKERS, [...ids].join())];
  await controller.change(() => ({ records, results: [] }));
}
