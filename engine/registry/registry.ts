import { erasureIdOf } from "../cluster/metadata/configs/topic_configs.ts";
import type { MetadataImage } from "../cluster/metadata/image.ts";
import { isRegistryTopic } from "../cluster/metadata/registry_topic.ts";
import type { Store } from "../cluster/store/store.ts";
import { authorizerSettings } from "../core/config/authorizer_settings.ts";
import type { Codecs } from "../core/model/compression.ts";
import { ErrorCode } from "../core/model/error_code.ts";
import { KafkaError, describeError } from "../core/model/errors.ts";
import { formatPrincipal } from "../core/model/principal.ts";
import type { Problem } from "../core/model/problem.ts";
import { SCHEMAS_TOPIC } from "../core/model/topic_name.ts";
import { Lifetime } from "../io/async/lifetime.ts";
import { ignore, nextBackoffMs } from "../io/async/wait.ts";
import type { Clock } from "../io/clock.ts";
import type { Logger } from "../io/logger.ts";
import { Coordinator } from "../server/coordinators/runtime/coordinator.ts";
import type { Shard } from "../server/coordinators/runtime/shard.ts";
import type {
  RegistryCaller,
  RegistryRequest,
  RegistryResponse,
  RegistryService,
} from "../server/kafka/registry_service.ts";
import { Authorizer } from "../server/security/authorizer.ts";
import type { BatchRefusal } from "../storage/log/append_result.ts";
import type { Partition } from "../storage/partition/partition.ts";
import { errorResponse } from "./api/dispatch.ts";
import { RegistryPermissions } from "./api/permissions.ts";
import { routeOf } from "./api/routes.ts";
import { confirmLeader } from "./confirm_leader.ts";
import { forward, unlessRepeatable } from "./forward.ts";
import { ReadFallback } from "./read_fallback.ts";
import { IdValidation } from "./id_validation.ts";
import { Pacer } from "./pacer.ts";
import { RegistryShard } from "./registry_shard.ts";
import { SCHEMAS, requireBrokers, takeOver, topicProblem } from "./schemas_topic.ts";
import { RegistryCode, RegistryError } from "./state/errors.ts";
import { RegistryState } from "./state/registry_state.ts";
import { Warnings } from "./warnings.ts";

export interface RegistryParts {
  readonly store: Store;
  readonly clock: Clock;
  readonly codecs: Codecs;
  readonly logger: Logger;
}

/** Longer than a failover with the default session timeout. */
const RETRY_MS_MAX = 15_000;
/** Only a claim that has just been made ends by itself; otherwise the client should see the reason soon. */
const UNCLAIMED_MS_MAX = 2_000;
const CLAIM_BACKOFF_MS_MAX = 5_000;
/** Other registries count no map entry in a message index. The query tells the leader to report on the takeover. */
const ADOPT = { method: "PUT", path: "/message-indexes", query: "takeover", body: '{"mapEntries":"last","ids":"all"}' };
/** Hashes to partition 0. */
const KEY = "";

/**
 * Registry: the schema registry on one broker. The leader of `_schemas` holds the state and assigns the ids, so the
 * partition's leader epoch fences it. Other brokers forward their requests.
 *
 *   respond -> [RegistryForward] -> respondAsLeader -> Coordinator -> RegistryShard -> routes -> plans
 *           -> ReadFallback -> [RegistryForward] -> ReplicaCopy -> routes
 *
 * Owner: the broker. Errors: see RegistryService.
 */
export class Registry implements RegistryService {
  readonly #parts: RegistryParts;
  readonly #lifetime: Lifetime;
  readonly #authorizer: Authorizer | null;
  readonly #pacer: Pacer;
  readonly #validation: IdValidation;
  readonly #fallback: ReadFallback;
  readonly #shards = new WeakMap<Shard<RegistryState>, RegistryShard>();
  #coordinator: Coordinator<RegistryState>;
  /** Why this node has not yet been able to claim the topic. Null once it has, or if it is not to. */
  #claimProblem: string | null = null;
  #hasPort = false;
  /** This node has begun a takeover, and has yet to send ADOPT. */
  #isAdopting = false;
  readonly #warnings: Warnings;

  constructor(parts: RegistryParts) {
    const { clock, codecs, logger, store } = (this.#parts = parts);
    this.#lifetime = new Lifetime(clock);
    this.#pacer = new Pacer(clock, this.#lifetime);
    this.#warnings = new Warnings(this.#lifetime, logger);
    const settings = authorizerSettings(store.config);
    this.#authorizer = settings && new Authorizer(settings, () => store.image, logger);
    this.#validation = new IdValidation(clock, codecs, (request) => this.respond(request, null));
    this.#fallback = new ReadFallback({
      ...parts,
      lifetime: this.#lifetime,
      pacer: this.#pacer,
      permissionsOf: (caller) => this.#permissionsOf(caller),
      isLeading: () => [...this.#coordinator.loadedShards()].length > 0,
    });
    this.#coordinator = this.#startCoordinator();
    this.#lifetime.onStop(store.problems.add(() => this.#problems()));
    this.#lifetime.onStop(store.onImage((image, { base }) => this.#follow(base, image)));
    this.#lifetime.onStop(() => this.#coordinator.stop());
  }

  stop(): void {
    this.#lifetime.stop();
  }

  validate(partition: Partition, records: readonly Uint8Array[]): Promise<BatchRefusal | null> {
    const erasureId = erasureIdOf(this.#parts.store.image, partition.topicId);
    return this.#validation.check(partition.topic, partition.log.config.schemaValidation, records, erasureId);
  }

  async claimTopic(backoffMs = 0): Promise<void> {
    const { logger, store } = this.#parts;
    const before = this.#claimProblem;
    this.#hasPort = true;
    this.#claimProblem ??= `${SCHEMAS_TOPIC} is being created or taken over`;
    try {
      requireBrokers(store);
      await this.#coordinator.ensureTopic();
      if (!isRegistryTopic(store.image, SCHEMAS_TOPIC)) {
        this.#isAdopting ||= store.image.topic(SCHEMAS_TOPIC) !== undefined;
        await takeOver(store);
        logger.info(`the schema registry has taken over ${SCHEMAS_TOPIC}: other registries can no longer write to it`);
      }
      if (this.#isAdopting) await this.#adopt();
      this.#claimProblem = null;
    } catch (error) {
      if (this.#lifetime.isStopped) return;
      if (!(error instanceof KafkaError)) throw error;
      // Brokers start one after the other.
      const level = error.errorCode === ErrorCode.INVALID_REPLICATION_FACTOR ? "info" : "warn";
      if (error.message !== before) logger[level](`the schema registry cannot start yet: ${error.message}`);
      this.#claimProblem = error.message;
      const waitMs = nextBackoffMs(backoffMs, 250, CLAIM_BACKOFF_MS_MAX);
      this.#lifetime.after(waitMs, () => void this.claimTopic(waitMs));
    }
  }

  async respond(request: RegistryRequest, caller: RegistryCaller | null): Promise<RegistryResponse> {
    const { clock, logger, store } = this.#parts;
    const begunMs = clock.monotonicMs();
    for (let backoffMs = 0; ;) {
      try {
        if (store.peers === null) return await this.respondAsLeader(request, caller);
        routeOf(request.method, request.path); // serializers probe for routes, and need the 404 without a leader too
        const waitMs = Math.max(begunMs + RETRY_MS_MAX - clock.monotonicMs(), 1_000);
        return await this.#fallback.respond(request, caller, () => this.#askLeader(request, caller, waitMs));
      } catch (error) {
        if (error instanceof RegistryError) return errorResponse(error);
        if (!(error instanceof KafkaError)) {
          logger.error(`a schema registry request failed: ${describeError(error)}`, { path: request.path });
          return errorResponse(new RegistryError(RegistryCode.STORE_ERROR, "The request failed: see the broker's log"));
        }
        const patienceMs = this.#whyUnusable() === null ? RETRY_MS_MAX : UNCLAIMED_MS_MAX;
        if (clock.monotonicMs() - begunMs >= patienceMs || this.#lifetime.isStopped) {
          return errorResponse(
            new RegistryError(RegistryCode.NO_LEADER, `The registry is unavailable: ${error.message}`),
          );
        }
        backoffMs = nextBackoffMs(backoffMs, 10, 250);
        await this.#lifetime.sleep(backoffMs);
      }
    }
  }

  async respondAsLeader(request: RegistryRequest, caller: RegistryCaller | null): Promise<RegistryResponse> {
    const permissions = await this.#permissionsOf(caller);
    this.#leader();
    const shard = this.#shards.get(await this.#coordinator.shardFor(KEY))!;
    if (!shard.isCurrent) {
      this.#reload();
      throw new KafkaError(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, `${SCHEMAS_TOPIC} is being loaded again`);
    }
    const { leaderEpoch } = shard;
    const { mayBeOutdated, ...response } = await shard.respond(request, permissions).catch(unlessRepeatable(request));
    // A leader that was replaced can still read, and would deny its successor's ids or show an old `latest`.
    if (mayBeOutdated === true) await confirmLeader(this.#parts.store, this.#lifetime, leaderEpoch);
    if (caller !== null) this.#log(request, caller, response);
    if (response.status === 200 && (request.method === "PUT" || request.method === "DELETE"))
      this.#onChanged(shard, request);
    return response;
  }

  respondAsReplica(
    request: RegistryRequest,
    caller: RegistryCaller | null,
    seenOffset: number,
  ): Promise<RegistryResponse> {
    return this.#fallback.respondAsReplica(request, caller, seenOffset);
  }

  async #permissionsOf(caller: RegistryCaller | null): Promise<RegistryPermissions> {
    if (caller !== null) await this.#authorizer?.catchUp(this.#parts.clock);
    return new RegistryPermissions((caller && this.#authorizer?.permissionsOf(caller.principal, caller.host)) ?? null);
  }

  async #adopt(): Promise<void> {
    const { body, status } = await this.respond(ADOPT, null);
    if (status !== 200) throw new KafkaError(ErrorCode.COORDINATOR_NOT_AVAILABLE, body);
    this.#isAdopting = false;
  }

  #whyUnusable(): string | null {
    return this.#claimProblem !== null && !isRegistryTopic(this.#parts.store.image, SCHEMAS_TOPIC)
      ? this.#claimProblem
      : topicProblem(this.#parts.store);
  }

  /** Throws KafkaError if no broker can serve now. */
  #leader(): number {
    const { store } = this.#parts;
    const reason = this.#whyUnusable();
    if (reason !== null) throw new KafkaError(ErrorCode.COORDINATOR_NOT_AVAILABLE, reason);
    const leader = store.peers === null ? store.nodeId : this.#coordinator.leaderFor(KEY);
    if (leader >= 0) return leader;
    throw new KafkaError(ErrorCode.LEADER_NOT_AVAILABLE, `${SCHEMAS_TOPIC} has no leader: start its brokers`);
  }

  async #askLeader(request: RegistryRequest, caller: RegistryCaller | null, waitMs: number): Promise<RegistryResponse> {
    const { store } = this.#parts;
    const brokerId = this.#leader();
    if (brokerId === store.nodeId) return this.respondAsLeader(request, caller);
    return forward(store, this.#lifetime, { brokerId, request, caller, waitMs });
  }

  #follow(before: MetadataImage, now: MetadataImage): void {
    const wasOurs = isRegistryTopic(before, SCHEMAS_TOPIC);
    const isOurs = isRegistryTopic(now, SCHEMAS_TOPIC);
    if (isOurs && !wasOurs) this.#reload(); // until the takeover, another registry may have written
    if (wasOurs && !isOurs && this.#hasPort)
      this.#parts.logger.warn(`the schema registry stops: ${this.#whyUnusable()}`);
    this.#lifetime.wake(); // waiting requests may have a leader now
  }

  #reload(): void {
    this.#fallback.reset();
    this.#coordinator.stop();
    if (!this.#lifetime.isStopped) this.#coordinator = this.#startCoordinator();
  }

  #startCoordinator(): Coordinator<RegistryState> {
    const coordinator = new Coordinator<RegistryState>({
      ...this.#parts,
      topic: SCHEMAS,
      makeState: (shard) => new RegistryState(() => this.#onLoaded(shard), this.#parts.store.environment.stateMemory),
    });
    coordinator.start();
    return coordinator;
  }

  #onLoaded(loaded: Shard<RegistryState>): void {
    const { clock, store } = this.#parts;
    const partition = store.partitions.find(SCHEMAS_TOPIC, loaded.index)!;
    const memory = store.environment.stateMemory;
    const shard = new RegistryShard(loaded, {
      partition,
      memory,
      pacer: this.#pacer,
      clock,
      clusterId: store.clusterId,
    });
    this.#shards.set(loaded, shard);
    if (!isRegistryTopic(store.image, SCHEMAS_TOPIC)) return;
    shard.protectHighestId().catch(ignore); // the next load tries again
    if (!this.#isAdopting) this.#warnings.refresh(shard);
  }

  #onChanged(shard: RegistryShard, { path, query }: RegistryRequest): void {
    if (path === ADOPT.path && query === ADOPT.query) this.#warnings.reportTakeover(shard);
    else if (this.#warnings.current.length > 0) this.#warnings.refresh(shard);
  }

  *#problems(): Generator<Problem, void, undefined> {
    const topic = SCHEMAS_TOPIC;
    const unusable = this.#hasPort ? this.#whyUnusable() : null;
    if (unusable !== null) yield { kind: "coordinator_not_loaded", reason: unusable, topic };
    for (const reason of this.#warnings.current) yield { kind: "config_not_in_force", reason, topic };
  }

  /** Registrations are left out, because serializers repeat them at every start. */
  #log(
    { method, path, query }: RegistryRequest,
    { host, principal }: RegistryCaller,
    { status }: RegistryResponse,
  ): void {
    const isChange = status === 200 && (method === "PUT" || method === "DELETE");
    if (!isChange && status !== 403) return;
    const fields = { method, path, query, user: formatPrincipal(principal), peer: host };
    this.#parts.logger.info(
      isChange ? "the schema registry was changed" : "a schema registry request was denied",
      fields,
    );
  }
}
