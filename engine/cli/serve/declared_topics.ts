/** Topics that --create-topics or KAFKA_CREATE_TOPICS declare. A broker creates the missing ones when it starts. */
import { unfencedBrokers } from "../../cluster/metadata/image.ts";
import type { TopicRequest } from "../../cluster/metadata/plans/plan_topics.ts";
import type { Store } from "../../cluster/store/store.ts";
import { quorumPlace } from "../../core/config/member_config.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError, UsageError } from "../../core/model/errors.ts";
import { topicNameInvalidReason } from "../../core/model/topic_name.ts";
import type { Lifetime } from "../../io/async/lifetime.ts";
import type { Logger } from "../../io/logger.ts";

const RETRY_MS = 250;
/** The controller logs every refusal, so a request that needs more brokers waits this long, or until they change. */
const SAME_BROKERS_RETRY_MS = 10_000;
/** The other nodes of a new cluster get this long to register, so that partitions are spread over all of them. */
const SPREAD_WAIT_MS = 10_000;
const WAIT_MS_MAX = 600_000;

/** These pass once more brokers or a controller are up. */
const TRANSIENT: ReadonlySet<ErrorCode> = new Set([
  ErrorCode.INVALID_REPLICATION_FACTOR,
  ErrorCode.NOT_CONTROLLER,
  ErrorCode.REQUEST_TIMED_OUT,
]);

const ENTRY = /^([^:]*)(?::([1-9]\d{0,8})?(?::([1-9]\d{0,3})?(?::((?:compact|delete)(?:,(?:compact|delete))?)?)?)?)?$/;

/** Parses the syntax of wurstmeister/kafka. `source` names the flag or variable in errors. Throws UsageError. */
export function parseDeclaredTopics(source: string, text: string, separator = ","): TopicRequest[] {
  // The list syntax of a compose file keeps the quotes around a value.
  const bare = text.trim().replace(/^(["'])(.*)\1$/s, "$2");
  const entries = bare.split(separator === "$'\\n'" ? "\n" : separator).flatMap((part) => part.split(/\s+/));
  const topics = entries.filter(Boolean).map((entry) => topicOf(source, entry));
  const repeated = topics.find(({ name }, at) => topics.findIndex((other) => other.name === name) < at);
  if (repeated !== undefined) throw new UsageError(`${source}: ${repeated.name} is declared twice`);
  return topics;
}

function topicOf(source: string, entry: string): TopicRequest {
  const [, name, partitions = -1, replicas = -1, policy] = ENTRY.exec(entry) ?? [];
  if (name === undefined) {
    throw new UsageError(`${source}: write "${entry}" as NAME:PARTITIONS:REPLICAS, with :compact after it if needed`);
  }
  const reason = topicNameInvalidReason(name);
  if (reason !== null) throw new UsageError(`${source}: ${reason}`);
  const configs = policy === undefined ? [] : [{ name: "cleanup.policy", value: policy }];
  return { name, numPartitions: Number(partitions), replicationFactor: Number(replicas), assignments: [], configs };
}

/** Resolves when every topic exists or has been reported to `logger`, or when `lifetime` stops. */
export async function createDeclaredTopics(
  store: Store,
  topics: readonly TopicRequest[],
  lifetime: Lifetime,
  logger: Logger,
): Promise<void> {
  const startMs = store.clock.monotonicMs();
  let missing = topics;
  let hasToldOfWait = false;
  while (!lifetime.isStopped) {
    missing = missing.filter(({ name }) => store.image.topic(name) === undefined);
    if (missing.length === 0) return;
    const waitedMs = store.clock.monotonicMs() - startMs;
    if (waitedMs >= SPREAD_WAIT_MS || hasAllBrokers(store)) {
      const brokers = unfencedBrokers(store.image).length;
      const refusals = await refusalsOf(store, missing);
      const mayWait = store.controller !== null && waitedMs < WAIT_MS_MAX;
      const final = refusals.filter(({ isTransient }) => !(isTransient && mayWait));
      for (const { name, reason } of final) logger.warn("a declared topic was not created", { topic: name, reason });
      const waiting = refusals.filter((refusal) => !final.includes(refusal));
      if (waiting.length === 0) return;
      missing = missing.filter(({ name }) => waiting.some((refusal) => refusal.name === name));
      if (!hasToldOfWait) logger.info("declared topics wait for the cluster", { reason: waiting[0]!.reason });
      hasToldOfWait = true;
      if (waiting.every(({ needsBrokers }) => needsBrokers)) await waitForOtherBrokers(store, brokers, lifetime);
    }
    await lifetime.sleep(RETRY_MS);
  }
}

async function waitForOtherBrokers(store: Store, count: number, lifetime: Lifetime): Promise<void> {
  const untilMs = store.clock.monotonicMs() + SAME_BROKERS_RETRY_MS;
  while (!lifetime.isStopped && unfencedBrokers(store.image).length === count && store.clock.monotonicMs() < untilMs) {
    await lifetime.sleep(RETRY_MS);
  }
}

/** Only combined nodes know how many brokers to expect: one for each controller. */
function hasAllBrokers({ config, controller, image }: Store): boolean {
  if (controller === null || config.list("process.roles").length !== 2) return true;
  const { servers, voters } = quorumPlace(config);
  return unfencedBrokers(image).length >= (voters.size || servers.length);
}

interface Refusal {
  readonly name: string;
  readonly reason: string | null;
  readonly isTransient: boolean;
  readonly needsBrokers: boolean;
}

async function refusalsOf(store: Store, topics: readonly TopicRequest[]): Promise<Refusal[]> {
  try {
    return (await store.createTopics(topics, { validateOnly: false }))
      .filter(({ errorCode }) => errorCode !== ErrorCode.NONE && errorCode !== ErrorCode.TOPIC_ALREADY_EXISTS)
      .map(({ errorCode, errorMessage, name }) => ({
        name,
        reason: errorMessage,
        isTransient: TRANSIENT.has(errorCode),
        needsBrokers: errorCode === ErrorCode.INVALID_REPLICATION_FACTOR,
      }));
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error;
    return topics.map(({ name }) => ({ name, reason: error.message, isTransient: true, needsBrokers: false }));
  }
}
