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
import { registryForwardRequest, registryForwardResponse } from "../core/wire/api/1000_registry_forward.ts";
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
import { Permissions } from "./api/permissions.ts";
import { confirmLeader } from "./confirm_leader.ts";
import { IdValidation } from "./id_validation.ts";
import { Pacer } from "./pacer.ts";
import { RegistryShard, errorResponse } from "./registry_shard.ts";
import { SCHEMAS, requireBrokers, takeOver, topicProblem } from "./schemas_topic.ts";
import { RegistryCode, RegistryError } from "./state/errors.ts";
import { RegistryState } from "./state/registry_state.ts";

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
const FORWARD = { request: registryForwardRequest, response: registryForwardResponse };
/** Hashes to partition 0. */
const KEY = "";

/**
 * Registry: the schema registry on one broker. The leader of `_schemas` holds the state and assigns the ids, so the
 * partition's leader epoch fences it. Other brokers forward their requests.
 *
 *   respond -> [RegistryForward] -> respondAsLeader -> Coordinator -> RegistryShard -> routes -> plans
 *
 * Owner: the broker. Errors: see RegistryService.
 */
export class Registry implements RegistryService {
  readonly #parts: RegistryParts;
  readonly #lifetime: Lifetime;
  readonly #authorizer: Authorizer | null;
  readonly #pacer: Pacer;
  readonly #validation: IdValidation;
  readonly #shards = new WeakMap<Shard<RegistryState>, RegistryShard>();
  #coordinator: Coordinator<RegistryState>;
  /** Why this node has not yet been able to claim the topic. Null once it has, or if it is not to. */
  #claimProblem: string | null = null;
  #hasPort = false;
  #warnings: readonly string[] = [];

  constructor(parts: RegistryParts) {
    const { clock, codecs, logger, store } = (this.#parts = parts);
    this.#lifetime = new Lifetime(clock);
    this.#pacer = new Pacer(clock, this.#lifetime);
    const settings = authorizerSettings(store.config);
    this.#authorizer = settings && new Authorizer(settings, () => store.image, logger);
    this.#validation = new IdValidation(clock, codecs, (request) => this.respond(request, null));
    this.#coordinator = this.#startCoordinator();
    this.#lifetime.onStop(store.problems.add(() => this.#problems()));
    this.#lifetime.onStop(store.onImage((image, { base }) => this.#follow(base, image)));
    this.#lifetime.onStop(() => this.#coordinator.stop());
  }

  stop(): void {
    this.#lifetime.stop();
  }

  validate(partition: Partition, records: readonly Uint8Array[]): Promise<BatchRefusal | null> {
    return this.#validation.check(partition.topic, partition.log.config.schemaValidation, records);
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
        await takeOver(store);
        logger.info(`the schema registry has taken over ${SCHEMAS_TOPIC}: other registries can no longer write to it`);
      }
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
        const leader = this.#leader();
        if (leader === store.nodeId) return await this.respondAsLeader(request, caller);
        return await this.#forward(leader, request, caller, begunMs + RETRY_MS_MAX - clock.monotonicMs());
      } catch (error) {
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
    this.#leader();
    const shard = this.#shards.get(await this.#coordinator.shardFor(KEY))!;
    if (!shard.isCurrent) {
      this.#reload();
      throw new KafkaError(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, `${SCHEMAS_TOPIC} is being loaded again`);
    }
    const rights = caller && this.#authorizer?.rightsOf(caller.principal, caller.host);
    const { leaderEpoch } = shard;
    const response = await shard.respond(request, new Permissions(rights ?? null)).catch(unlessRepeatable(request));
    // A deserializer gives up on an unknown id, so a leader that was replaced must not report one.
    if (response.status === 404 && request.path.startsWith("/schemas/ids/"))
      await confirmLeader(this.#parts.store, this.#lifetime, leaderEpoch);
    if (caller !== null) this.#log(request, caller, response);
    return response;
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

  #forward(
    leader: number,
    request: RegistryRequest,
    caller: RegistryCaller | null,
    waitMs: number,
  ): Promise<RegistryResponse> {
    const principal = caller === null ? "" : formatPrincipal(caller.principal);
    const value = { ...request, body: Buffer.from(request.body), principal, clientHost: caller?.host ?? "" };
    // Responses come in order, and a lookup should not wait for a commit.
    const lane = request.method === "GET" ? "registry reads" : "registry writes";
    const sent = this.#parts.store.peers!.call(leader, FORWARD, value, lane, 0);
    const giveUp = (): never => {
      throw new KafkaError(ErrorCode.REQUEST_TIMED_OUT, `broker ${leader} does not respond`);
    };
    return this.#lifetime.within(Math.max(waitMs, 1_000), sent, giveUp).then((response) => {
      const { body, errorCode, errorMessage, status } = response;
      if (errorCode === ErrorCode.NONE) return { status, body: new TextDecoder().decode(body) };
      // The leader returns a code only if the request may be repeated.
      throw new KafkaError(errorCode as ErrorCode, `broker ${leader}: ${errorMessage}`);
    }, unlessRepeatable(request));
  }

  #follow(before: MetadataImage, now: MetadataImage): void {
    const [wasOurs, isOurs] = [isRegistryTopic(before, SCHEMAS_TOPIC), isRegistryTopic(now, SCHEMAS_TOPIC)];
    if (isOurs && !wasOurs) this.#reload(); // until the takeover, another registry may have written
    if (wasOurs && !isOurs && this.#hasPort)
      this.#parts.logger.warn(`the schema registry stops: ${this.#whyUnusable()}`);
    this.#lifetime.wake(); // waiting requests may have a leader now
  }

  #reload(): void {
    this.#coordinator.stop();
    if (!this.#lifetime.isStopped) this.#coordinator = this.#startCoordinator();
  }

  #startCoordinator(): Coordinator<RegistryState> {
    const coordinator = new Coordinator<RegistryState>({
      ...this.#parts,
      topic: SCHEMAS,
      makeState: (shard) => new RegistryState(() => this.#onLoaded(shard)),
    });
    coordinator.start();
    return coordinator;
  }

  #onLoaded(loaded: Shard<RegistryState>): void {
    const { clock, logger, store } = this.#parts;
    const partition = store.partitions.find(SCHEMAS_TOPIC, loaded.index)!;
    const shard = new RegistryShard(loaded, { partition, clock, pacer: this.#pacer, clusterId: store.clusterId });
    this.#shards.set(loaded, shard);
    if (!isRegistryTopic(store.image, SCHEMAS_TOPIC)) return;
    shard.protectHighestId().catch(ignore); // the next load tries again
    this.#lifetime.after(0, () => {
      void shard.warnings().then((warnings) => {
        for (const text of warnings) if (!this.#warnings.includes(text)) logger.warn(`${SCHEMAS_TOPIC}: ${text}`);
        this.#warnings = warnings;
      });
    });
  }

  *#problems(): Generator<Problem, void, undefined> {
    const topic = SCHEMAS_TOPIC;
    const unusable = this.#hasPort ? this.#whyUnusable() : null;
    if (unusable !== null) yield { kind: "coordinator_not_loaded", reason: unusable, topic };
    for (const reason of this.#warnings) yield { kind: "config_not_in_force", reason, topic };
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

/** A delete whose outcome is unknown is not retried: deleting `latest` twice would delete two versions. */
function unlessRepeatable({ method }: RegistryRequest): (error: unknown) => RegistryResponse {
  return (error) => {
    if (method !== "DELETE" || !(error instanceof KafkaError)) throw error;
    const text = `The delete may or may not have happened, so check before you repeat it: ${error.message}`;
    return errorResponse(new RegistryError(RegistryCode.TIMEOUT, text));
  };
}
