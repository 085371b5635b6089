import { isCompacted } from "../../core/config/log_config.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { owned } from "../../database/owned_partition.ts";
import { ignore } from "../../io/async/wait.ts";
import type { Clock } from "../../io/clock.ts";
import { sourceOf } from "../database/local/local_topic.ts";
import { describeConfigs } from "../database/remote/topic_requests.ts";
import type { Session } from "../database/session.ts";
import { openPartitions } from "../database/topic_partitions.ts";
import type { TopicPartitions } from "../database/topic_partitions.ts";
import { AppendGroups } from "./append_groups.ts";
import { loadStream } from "./load_stream.ts";
import { HttpRefusal, refusalOf } from "./reply.ts";
import type { StreamName } from "./request_parts.ts";
import { pathOf } from "./stored_stream.ts";
import type { StoredStream } from "./stored_stream.ts";

const REMEMBERED_MAX = 8_192;
const REFUSED_MS = 60_000;
const POLICY_MS = 10_000;
const POLICY = "cleanup.policy";

/** What a broker knows of topics, and its users may not ask. */
export interface TopicRules {
  mayCreate(): boolean;
  isCompacted(topic: string): boolean;
}

/** The streams of one database handle. A stream that is not in use takes no memory, apart from a bounded cache. */
export class Streams {
  readonly session: Session;
  readonly clock: Clock;
  readonly groups: AppendGroups;
  readonly #rules: TopicRules | null;
  /** When each was found not to be compacted. */
  readonly #checkedAtMs = new WeakMap<TopicPartitions, number>();
  readonly #topics = new Map<string, TopicPartitions>();
  /** By path, oldest first. They may be out of date, which the condition of a write finds out. */
  readonly #remembered = new Map<string, StoredStream>();
  readonly #turns = new Map<string, Promise<void>>();
  readonly #renewing = new Set<string>();

  constructor(session: Session, rules: TopicRules | null = null) {
    this.session = session;
    this.clock = session.backend.machine.clock;
    this.groups = new AppendGroups(session);
    this.#rules = rules;
  }

  /** Also finds the place of a stream that does not exist. */
  async load(name: StreamName, createsTopic = false): Promise<StoredStream> {
    const known = this.#topics.get(name.topic);
    try {
      if (known !== undefined) return await loadStream(known, name);
    } catch (error) {
      if (!isTopicGone(error)) throw error;
      // Another topic may have the name by now.
      this.#topics.delete(name.topic);
    }
    const { session } = this;
    if (!(createsTopic && (this.#rules?.mayCreate() ?? true)) && !(await session.backend.hasTopic(name.topic))) {
      throw new HttpRefusal(404, `there is no topic ${name.topic}: create it first`);
    }
    const topic = await session.run(() => openPartitions(session, name.topic, undefined, null));
    this.#topics.set(name.topic, topic);
    return loadStream(topic, name);
  }

  /** Rejects with a 404 unless the stream exists. */
  async existing(name: StreamName): Promise<StoredStream> {
    const stream = await this.load(name);
    if (stream.exists && !stream.isExpired) return stream;
    throw new HttpRefusal(404, "there is no such stream: create it with PUT");
  }

  /** Compaction would silently remove all but the last message of each stream. */
  async requireUncompacted({ target, topic }: StoredStream): Promise<void> {
    const { backend } = this.session;
    const nowMs = this.clock.monotonicMs();
    if (nowMs - (this.#checkedAtMs.get(topic) ?? -Infinity) < POLICY_MS) return;
    backend.requireWritable();
    const ask = async (): Promise<boolean> => {
      if (backend.isLocal) return isCompacted(owned(sourceOf(target)).partition.log.config);
      const configs = await (
        await backend.link()
      ).operations.run((each) => describeConfigs(each, topic.name, [POLICY]));
      return configs.get(POLICY)?.value?.includes("compact") === true;
    };
    if (this.#rules?.isCompacted(topic.name) ?? (await ask())) {
      throw new HttpRefusal(409, `${topic.name} is compacted, and would lose messages: use one with ${POLICY}=delete`);
    }
    this.#checkedAtMs.set(topic, nowMs);
  }

  remembered(name: StreamName): StoredStream | undefined {
    return this.#remembered.get(pathOf(name));
  }

  remember(stream: StoredStream): void {
    this.#remembered.delete(stream.path);
    this.#remembered.set(stream.path, stream);
    if (this.#remembered.size > REMEMBERED_MAX) this.#remembered.delete(this.#remembered.keys().next().value!);
  }

  forget(name: StreamName): void {
    this.#remembered.delete(pathOf(name));
  }

  /** Runs the writes that depend on each other's outcome in the order of their arrival. */
  inTurn<Result>(name: StreamName, write: () => Promise<Result>): Promise<Result> {
    const path = pathOf(name);
    const result = this.#turns.get(path)?.then(write) ?? write();
    const turn = result.then(ignore, ignore).then(() => {
      if (this.#turns.get(path) === turn) this.#turns.delete(path);
    });
    this.#turns.set(path, turn);
    return result;
  }

  /** A reader who may not write can still read, and then does not keep the stream alive. */
  noteRead(stream: StoredStream): void {
    const { expiry, path } = stream;
    if (expiry === null || !("afterMs" in expiry) || this.#renewing.has(path)) return;
    if (stream.expiresAtMs - this.clock.wallMs() >= expiry.afterMs) return;
    this.#renewing.add(path);
    const done = (): void => void this.#renewing.delete(path);
    stream.renew().then(done, (error: unknown) => this.clock.after(refusalOf(error) ? REFUSED_MS : 0, done));
  }
}

export function isTopicGone(error: unknown): boolean {
  const code = error instanceof KafkaError ? error.errorCode : null;
  return code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION || code === ErrorCode.UNKNOWN_TOPIC_ID;
}
