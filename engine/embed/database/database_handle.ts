import { UsageError } from "../../core/model/errors.ts";
import { REMOTE_METADATA_TOPIC, isInternalTopic } from "../../core/model/topic_name.ts";
import { configTexts } from "../../database/options.ts";
import type { Soon } from "../../io/disk.ts";
import { andThen } from "../../io/file_steps.ts";
import type { Database, DatabaseBackup, DatabaseBackupOptions, SignalOption, TopicOptions } from "./api.ts";
import { requireCount } from "./arguments.ts";
import { AtomicBuilder } from "./atomic_write.ts";
import type { Backend } from "./backend.ts";
import type * as Queues from "./queue/queue.ts";
import { codecOf } from "./record_format.ts";
import type { AnyCodec } from "./record_format.ts";
import { Session } from "./session.ts";
import { TopicHandle } from "./topic.ts";
import { openPartitions } from "./topic_partitions.ts";

const TOPIC_OPTIONS = { values: null, partitions: null, config: null, signal: null };
const QUEUE_OPTIONS = { values: null, partitions: null, signal: null };

/** Unless the backend is local, the result is only a Connection. */
export function handleOf(backend: Backend): Database {
  // TopicHandle has no type parameter: the overloads of `Database.topic` give each topic its value type.
  return new DatabaseHandle(new Session(backend)) as unknown as Database;
}

/** Throws UsageError. */
export function sessionOf(database: object): Session {
  if (database instanceof DatabaseHandle) return DatabaseHandle.sessionOf(database);
  throw new UsageError("give a database: the awaited result of openDatabase or connect");
}

/** Implements `Connection` and `Database` of api.ts, which documents the methods. */
class DatabaseHandle {
  readonly #session: Session;

  constructor(session: Session) {
    this.#session = session;
  }

  static sessionOf(database: DatabaseHandle): Session {
    return database.#session;
  }

  topic(name: string, options: TopicOptions & { readonly values?: string | AnyCodec } = {}): Promise<TopicHandle> {
    const open = async (): Promise<TopicHandle> => {
      const { config, partitions, values } = options;
      requireOwnName(name);
      requireCount("partitions", partitions, 1);
      const codec = codecOf(values);
      const configs = config === undefined ? null : configTexts(config ?? {});
      return new TopicHandle(await openPartitions(this.#session, name, partitions, configs), codec);
    };
    return this.#session.run(open, options, TOPIC_OPTIONS);
  }

  listTopics(options?: SignalOption): Soon<string[]> {
    return this.#session.ask(() => {
      this.#session.requireOpen();
      return andThen(this.#session.backend.topicNames(), (names) =>
        [...names].filter((name) => !isReserved(name)).sort(),
      );
    }, options);
  }

  deleteTopic(name: string, options?: SignalOption): Promise<boolean> {
    return this.#session.run(() => {
      requireOwnName(name);
      return this.#session.backend.deleteTopic(name);
    }, options);
  }

  queue(name: string, options: Queues.AnyQueueOptions = {}): Promise<Queues.QueueHandle> {
    return this.#session.run(() => queues().openQueue(this.#session, name, options), options, QUEUE_OPTIONS);
  }

  deleteQueue(name: string, options?: SignalOption): Promise<boolean> {
    return this.#session.run(() => queues().deleteQueue(this.#session, name), options);
  }

  atomic(): AtomicBuilder {
    this.#session.requireOpen();
    return new AtomicBuilder(this.#session);
  }

  backup(folder: string, options: DatabaseBackupOptions = {}): Promise<DatabaseBackup> {
    return this.#session.run(() => this.#session.backend.backup(folder, options));
  }

  close(): Promise<void> {
    return this.#session.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

/** Programs without a queue start without this code. */
function queues(): typeof Queues {
  return require("./queue/queue.ts") as typeof Queues;
}

function isReserved(name: string): boolean {
  return isInternalTopic(name) || name === REMOTE_METADATA_TOPIC;
}

function requireOwnName(name: string): void {
  if (typeof name !== "string") throw new UsageError("give the name of the topic");
  if (isReserved(name)) throw new UsageError(`${name} is an internal topic: choose another name`);
}
