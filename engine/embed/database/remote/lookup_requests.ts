import type { Client } from "../../../cluster/client/client.ts";
import { ConnectionLost } from "../../../cluster/client/connection_lost.ts";
import { probe } from "../../../core/base/probes.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import { LOOKUP_ITEMS_MAX, Role, keyLookupRequest, keyLookupResponse } from "../../../core/wire/api/1004_key_lookup.ts";
import type { PartitionFindings } from "../../../core/wire/api/1004_key_lookup.ts";
import type { InputOf, ValueOf } from "../../../core/wire/schema.ts";
import { within } from "../../../io/async/wait.ts";
import type { Operation } from "../../../tools/client/operations.ts";
import type { PartitionRoute } from "../../../tools/client/routes.ts";
import { requireServed } from "./link.ts";
import type { Link } from "./link.ts";

type Entry = InputOf<typeof keyLookupRequest>["partitions"][number];
export type QueryInput = Entry["queries"][number];
export type Questions = Pick<Entry, "keys" | "queries">;

/** A connection, and how long the broker may hold each request on it. */
interface LookupChannel {
  readonly name: string;
  readonly maxWaitMs: number;
}

/** The entries that one request gathers. */
interface Gathering {
  readonly entries: Entry[];
  readonly response: Promise<ValueOf<typeof keyLookupResponse>>;
  itemCount: number;
}

/** A key that waits for a transaction must not hold up the lookups of others. */
const FIRST_TRY: LookupChannel = { name: "keys", maxWaitMs: 5 };
const LATER_TRY: LookupChannel = { name: "waiting keys", maxWaitMs: 100 };
const WITH_COMMIT: LookupChannel = { name: "proofs", maxWaitMs: 100 };
/** After the leader's response. */
const WITNESS_MS_MAX = 200;
/** For this long after a witness has failed, the leader commits markers instead. */
const COMMITTING_MS = 500;
const NO_QUESTIONS: Questions = { keys: [], queries: [] };

/**
 * Sends KeyLookup requests, one for all partitions that ask a broker at the same time, and accepts only the findings of
 * a broker that was still the leader when the lookup began. Any successor would be one of its witnesses, and would have
 * known its own epoch before it acknowledged a write.
 */
export class LookupRequests {
  readonly #link: Link;
  readonly #gatherings = new Map<Client, Gathering>();
  readonly #commitsUntilMs = new WeakMap<PartitionRoute, number>();

  constructor(link: Link) {
    this.#link = link;
  }

  /** One attempt. */
  async ask(
    operation: Operation,
    route: PartitionRoute,
    asked: Questions,
    isFirst: boolean,
  ): Promise<PartitionFindings> {
    const { clock } = this.#link.machine;
    const commits = clock.monotonicMs() < (this.#commitsUntilMs.get(route) ?? -Infinity);
    const [channel, role] = commits
      ? [WITH_COMMIT, Role.COMMITTING_LEADER]
      : [isFirst ? FIRST_TRY : LATER_TRY, Role.LEADER];
    const usesIndex = asked.keys.length + asked.queries.length > 0;
    const others = commits ? [] : route.isr.filter((nodeId) => nodeId !== route.nodeId);
    const testimonies = new Map(others.map((nodeId) => [nodeId, this.#testimony(nodeId, route, usesIndex)]));
    const send = async (client: Client): Promise<PartitionFindings> => {
      const findings = await this.#send(client, channel, entryOf(route, role, asked));
      if (findings.errorCode === ErrorCode.NONE) return findings;
      throw new KafkaError(findings.errorCode as ErrorCode, `${route.name}: ${findings.errorMessage}`);
    };
    const findings = await operation.call(route, channel.name, send, channel.maxWaitMs);
    if (findings.witnesses.length === 0) return findings;
    const awaited = findings.witnesses.map((id) => testimonies.get(id) ?? this.#testimony(id, route, usesIndex));
    const epochs = await operation.during(within(clock, WITNESS_MS_MAX, Promise.all(awaited), () => [null]));
    if (epochs.every((epoch) => epoch !== null && epoch <= findings.leaderEpoch)) return findings;
    probe("a witness does not confirm a leader");
    if (epochs.includes(null)) this.#commitsUntilMs.set(route, clock.monotonicMs() + COMMITTING_MS);
    await operation.during(route.renew());
    throw new ConnectionLost(`the leader of ${route.name} is not confirmed by its followers`);
  }

  /** Resolves to whether a replica has taken note of a query. */
  async tell(nodeId: number, route: PartitionRoute, query: QueryInput): Promise<boolean> {
    return (await this.#askWitness(nodeId, entryOf(route, Role.WITNESS, { keys: [], queries: [query] }))) !== null;
  }

  #testimony(nodeId: number, route: PartitionRoute, usesIndex: boolean): Promise<number | null> {
    return this.#askWitness(nodeId, entryOf(route, usesIndex ? Role.INDEXING_WITNESS : Role.WITNESS, NO_QUESTIONS));
  }

  /** The latest leader epoch that a replica knows of. Null if it does not tell. */
  async #askWitness(nodeId: number, entry: Entry): Promise<number | null> {
    try {
      const client = await this.#link.cluster.broker(nodeId, FIRST_TRY.name);
      const { errorCode, leaderEpoch } = await this.#send(client, FIRST_TRY, entry, nodeId);
      return errorCode === ErrorCode.NONE ? leaderEpoch : null;
    } catch {
      return null;
    }
  }

  async #send(client: Client, { maxWaitMs }: LookupChannel, entry: Entry, nodeId?: number): Promise<PartitionFindings> {
    requireServed(client, keyLookupRequest, "a lookup by key");
    const itemCount = 1 + entry.keys.length + entry.queries.length;
    let gathering = this.#gatherings.get(client);
    if (gathering === undefined || gathering.itemCount + itemCount > LOOKUP_ITEMS_MAX) {
      const entries: Entry[] = [];
      const response = Promise.resolve().then(() => {
        if (this.#gatherings.get(client)?.entries === entries) this.#gatherings.delete(client);
        const call = { request: keyLookupRequest, response: keyLookupResponse };
        return client.call(call, { maxWaitMs, partitions: entries });
      });
      this.#gatherings.set(client, (gathering = { entries, response, itemCount: 0 }));
    }
    gathering.itemCount += itemCount;
    const at = gathering.entries.push(entry) - 1;
    const response = await gathering.response;
    if (response.nodeId !== (nodeId ?? response.nodeId)) throw new ConnectionLost("another broker has its address");
    return response.partitions[at]!;
  }
}

function entryOf({ index, topic }: PartitionRoute, role: number, { keys, queries }: Questions): Entry {
  return { topicId: topic.place.id, partition: index, role, keys, queries };
}
