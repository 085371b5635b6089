import type { Credentials } from "../../../cluster/client/sasl_login.ts";
import { ConfigResourceType } from "../../../cluster/metadata/image.ts";
import { SharedEngine } from "../../../database/shared_engine.ts";
import type { Backend } from "../../../embed/database/backend.ts";
import { LocalBackend } from "../../../embed/database/local/local_backend.ts";
import { Session } from "../../../embed/database/session.ts";
import { KEEP_RECORDS } from "../../../embed/default_retention.ts";
import { HttpRefusal } from "../../../embed/http/reply.ts";
import { Streams } from "../../../embed/http/streams.ts";
import type { TopicRules } from "../../../embed/http/streams.ts";
import { ignore } from "../../../io/async/wait.ts";
import type { Soon } from "../../../io/disk.ts";
import type { Broker } from "../../../server/kafka/broker.ts";
import type { Entrance } from "../../../tools/ui/entrance.ts";
import { Link } from "../../../tools/ui/link.ts";

interface Opened {
  streams: Soon<Streams>;
  usedAtMs: number;
}

const CLIENT_ID = "millrace-http";
const TIMEOUT_MS = 20_000;
const USERS_MAX = 256;
/** Longer than any response lasts. */
const IDLE_MS = 120_000;
const LOCAL = "local";

/** A connection to the cluster for each login, so that the brokers apply their ACLs and quotas as to any client. */
export class UserStreams {
  readonly #broker: Broker;
  readonly #entrance: Entrance;
  readonly #opened = new Map<string, Opened>();

  constructor(broker: Broker, entrance: Entrance) {
    this.#broker = broker;
    this.#entrance = entrance;
  }

  of(login: Credentials | null): Soon<Streams> {
    const { access, clock, quotas, store } = this.#broker;
    // A single node that has nothing to enforce saves the way through a socket.
    const isLocal = login === null && store.peers === null && access === null && quotas === null;
    const id = isLocal ? LOCAL : JSON.stringify(login);
    const opened = this.#opened.get(id) ?? this.#open(id, () => (isLocal ? this.#local() : this.#remote(login)));
    opened.usedAtMs = clock.monotonicMs();
    return opened.streams;
  }

  sweep(): void {
    const nowMs = this.#broker.clock.monotonicMs();
    for (const [id, { usedAtMs }] of this.#opened) if (nowMs - usedAtMs > IDLE_MS) void this.#close(id);
  }

  async close(): Promise<void> {
    await Promise.all([...this.#opened.keys()].map((id) => this.#close(id)));
  }

  #open(id: string, connect: () => Promise<Backend>): Opened {
    if (this.#opened.size >= USERS_MAX)
      throw new HttpRefusal(429, "too many users are active: retry, or use another node");
    const { store } = this.#broker;
    const rules: TopicRules = {
      mayCreate: () => store.config.effectiveText("auto.create.topics.enable") === "true",
      isCompacted(topic) {
        const own = store.image.configs(ConfigResourceType.TOPIC, topic).get("cleanup.policy");
        return (own ?? store.config.effectiveText("log.cleanup.policy"))?.includes("compact") === true;
      },
    };
    const streams = connect().then((backend) => (opened.streams = new Streams(new Session(backend), rules)));
    const opened: Opened = { streams, usedAtMs: 0 };
    streams.catch(() => this.#opened.delete(id));
    this.#opened.set(id, opened);
    return opened;
  }

  async #local(): Promise<Backend> {
    const { clock, codecs, logger, random, store } = this.#broker;
    store.retain();
    return new LocalBackend(await SharedEngine.retain(store, { clock, codecs, logger, random }), KEEP_RECORDS);
  }

  #remote(login: Credentials | null): Promise<Backend> {
    return new Link(this.#broker, this.#entrance, login).connectBackend(CLIENT_ID, TIMEOUT_MS);
  }

  #close(id: string): Promise<void> {
    const { streams } = this.#opened.get(id)!;
    this.#opened.delete(id);
    return Promise.resolve(streams)
      .then(({ session }) => session.close())
      .catch(ignore);
  }
}
