import { Cluster } from "../../../cluster/client/cluster.ts";
import type { TopicPlace } from "../../../cluster/client/cluster.ts";
import type { ClientSecurity } from "../../../cluster/client/client_security.ts";
import type { Uuid } from "../../../core/base/uuid.ts";
import { Codec } from "../../../core/model/compression.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { UsageError } from "../../../core/model/errors.ts";
import type { KafkaError } from "../../../core/model/errors.ts";
import { metadataRequest, metadataResponse } from "../../../core/wire/api/03_metadata.ts";
import { describeQueueRequest } from "../../../core/wire/api/1007_describe_queue.ts";
import type { Machine } from "../../../database/machine.ts";
import { closedError } from "../../../database/open_partition.ts";
import type { RecordAddress } from "../../../database/records.ts";
import { Lifetime } from "../../../io/async/lifetime.ts";
import { within } from "../../../io/async/wait.ts";
import { SystemClock, TIMER_MS_MAX } from "../../../io/clock.ts";
import { LeapingClock } from "../../../io/leaping_clock.ts";
import { scans } from "../../../io/scans.ts";
import type { Dialer } from "../../../io/tcp_stream.ts";
import { Operations, TimedOut } from "../../../tools/client/operations.ts";
import type { DatabaseBackup, DatabaseBackupOptions } from "../api.ts";
import type { Backend, PlannedWrite, TopicWish } from "../backend.ts";
import type * as Backup from "../backup.ts";
import { GroupSender } from "./group_sender.ts";
import { Unsupported } from "./link.ts";
import type { Link } from "./link.ts";
import { LookupRequests } from "./lookup_requests.ts";
import { Positions } from "./positions.ts";
import type { Readers } from "./remote_target.ts";
import { RemoteTopic } from "./remote_topic.ts";
import { Tails } from "./tails.ts";
import { applyConfigs, createTopic, deleteTopic, findTopic, topicNames } from "./topic_requests.ts";
import { WriteQueue } from "./write_queue.ts";

/** A connection on which a response is due, and nothing arrives for this long, is replaced. */
const SILENCE_MS_MAX = 10_000;

/** How to reach the brokers. */
export interface Server extends ClientSecurity {
  readonly servers: string;
  readonly dialer: Dialer;
  /** Only for a data directory. */
  readonly directory?: { readonly dir: string; release(): Promise<void> };
}

export interface RemoteSettings {
  readonly clientId: string;
  readonly codec: Codec;
  readonly timeoutMs: number;
}

export const DEFAULT_SETTINGS: RemoteSettings = { clientId: "millrace", codec: Codec.none, timeoutMs: 60_000 };

/** A test that advances its clock means its jobs and records, and not the silence of a server. */
function withRealTimers(machine: Machine): Machine {
  const { clock } = machine;
  if (!(clock instanceof LeapingClock)) return machine;
  return { ...machine, clock: Object.assign(new SystemClock(), { wallMs: () => clock.wallMs() }) };
}

/** A database on a server: a cluster, or the process that owns a directory, which may be this one. */
export class RemoteBackend implements Backend {
  readonly isLocal = false;
  readonly identity = this;
  readonly machine: Machine;
  readonly #server: Server;
  readonly #lifetime: Lifetime;
  readonly #link: Link;
  readonly #readers: Readers;
  readonly #positions: Positions;
  readonly #writes: WriteQueue;
  readonly #topics = new Map<Uuid, RemoteTopic>();

  /** Rejects with UsageError if no broker responds, and with KafkaError if the login fails. */
  static async connect(machine: Machine, server: Server, settings: RemoteSettings): Promise<RemoteBackend> {
    const { dialer, login, servers } = server;
    const { clock } = withRealTimers(machine);
    const lifetime = new Lifetime(clock);
    // Only the operations that are under way keep the process alive.
    const connect: Dialer["connect"] = (...to) => dialer.connect(...to).then((stream) => (stream.unref?.(), stream));
    const options = {
      dialer: { connect, peer: dialer.peer },
      lifetime,
      answerMsMax: SILENCE_MS_MAX,
      asksOwnApis: true,
    };
    const connecting = Cluster.connect(servers, settings.clientId, clock, { ...options, ...(login && { login }) });
    const cluster = await within(clock, Math.min(settings.timeoutMs, TIMER_MS_MAX), connecting, () => {
      lifetime.stop();
      throw new TimedOut(settings.timeoutMs, null);
    });
    return new RemoteBackend(machine, server, settings, { cluster, lifetime });
  }

  private constructor(
    machine: Machine,
    server: Server,
    { codec, timeoutMs }: RemoteSettings,
    { cluster, lifetime }: { readonly cluster: Cluster; readonly lifetime: Lifetime },
  ) {
    const real = withRealTimers(machine);
    const { clock, codecs, logger } = real;
    // No other replica can take over from a single node.
    const isFinal = ({ errorCode }: KafkaError): boolean =>
      errorCode === ErrorCode.CORRUPT_MESSAGE ||
      (errorCode === ErrorCode.KAFKA_STORAGE_ERROR && !cluster.hasSeveralBrokers);
    const onTrouble = (error: Error): void => logger.info("a request is repeated", { reason: error.message });
    const operations = new Operations({ cluster, clock, timeoutMs, isFinal, onTrouble });
    const link = { machine: real, cluster, operations, encoding: { codecs, codec, crc32c: scans().crc32c } };
    this.machine = machine;
    this.#server = server;
    this.#lifetime = lifetime;
    this.#link = link;
    this.#readers = { requests: new LookupRequests(link), tails: new Tails(link) };
    this.#positions = new Positions(link);
    this.#writes = new WriteQueue(clock, new GroupSender(link, this.#positions).send);
  }

  /** A listener that wants a login closes the connection at the first request, which operations would repeat. */
  async requireAdmitted(): Promise<void> {
    await this.#link.cluster.any({ request: metadataRequest, response: metadataResponse }, { topics: [] });
  }

  requireWritable(): void {}

  requireQueues(): void {
    if (this.#link.cluster.versionOf(describeQueueRequest) < 0) throw new Unsupported("queue");
  }

  async link(): Promise<Link> {
    return this.#link;
  }

  openTopic(name: string, wish: TopicWish): Promise<RemoteTopic> {
    const link = this.#link;
    return link.operations.run(async (operation) => {
      const place = (await findTopic(link, operation, name)) ?? (await createTopic(link, operation, name, wish));
      wish.verify(place.leaders.length);
      if (Object.keys(wish.configs ?? {}).length > 0) await applyConfigs(operation, name, wish.configs!);
      return this.#topicAt(place);
    });
  }

  /** Null if there is none. */
  async existingTopic(name: string): Promise<RemoteTopic | null> {
    const place = await this.#link.operations.run((operation) => findTopic(this.#link, operation, name));
    return place && this.#topicAt(place);
  }

  #topicAt(place: TopicPlace): RemoteTopic {
    const create = (): RemoteTopic => new RemoteTopic(this.#link, this.#readers, this.#positions, place);
    const topic = this.#topics.getOrInsertComputed(place.id, create);
    topic.routes.take(place);
    return topic;
  }

  async hasTopic(name: string): Promise<boolean> {
    return (await this.existingTopic(name)) !== null;
  }

  topicNames(): Promise<string[]> {
    return this.#link.operations.run(topicNames);
  }

  deleteTopic(name: string): Promise<boolean> {
    return this.#link.operations.run(async (operation) => {
      const place = await findTopic(this.#link, operation, name);
      if (place === null) return false;
      await deleteTopic(this.#link, operation, place);
      this.#topics.get(place.id)?.routes.noteDeleted();
      this.#topics.delete(place.id);
      return true;
    });
  }

  write(write: PlannedWrite): Promise<RecordAddress[]> {
    return this.#writes.write(write);
  }

  withdraw(write: PlannedWrite, reason: unknown): boolean {
    return this.#writes.withdraw(write, reason);
  }

  backup(folder: string, options: DatabaseBackupOptions): Promise<DatabaseBackup> {
    const { directory } = this.#server;
    if (directory === undefined) throw new UsageError("backup cannot be used with a URL: run `millrace backup`");
    return (require("../backup.ts") as typeof Backup).backUp(this.machine, directory.dir, folder, options);
  }

  async close(pending: Promise<void>): Promise<void> {
    await pending;
    this.#link.operations.end(closedError());
    this.#lifetime.stop();
    await this.#server.directory?.release();
  }
}
