import type { Client } from "../../../cluster/client/client.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import { ignore, sleep } from "../../../io/async/wait.ts";
import { fetchPartitions } from "../../../tools/client/fetch_partitions.ts";
import type { FetchedRun } from "../../../tools/client/fetch_partitions.ts";
import { TimedOut } from "../../../tools/client/operations.ts";
import type { Operation } from "../../../tools/client/operations.ts";
import { sharedRoute } from "../../../tools/client/routes.ts";
import type { Link } from "./link.ts";
import type { Tail } from "./tail.ts";

const WAIT_MS = 500;
const RETRY_MS = 20;
/** After records that nobody wanted, the next ones gather for this long, so that each does not cost a Fetch. */
const QUIET_MS = 3;
const PARTITION_BYTES = 256 << 10;

/** The Fetch that is parked at one broker. */
interface Poll {
  tails: readonly Tail[];
  client: Client | null;
  isInterrupted: boolean;
}

/** Waits for new records in all followed partitions, with one connection and one Fetch for each broker. */
export class Tails {
  readonly #link: Link;
  /** Those that got records last come last, so that each has its turn in a full response. */
  readonly #all = new Set<Tail>();
  readonly #polls = new Map<number, Poll>();

  constructor(link: Link) {
    this.#link = link;
  }

  add(tail: Tail): void {
    this.#all.add(tail);
    this.#place(tail);
  }

  #place(tail: Tail): void {
    const { nodeId } = tail.route;
    const poll = this.#polls.get(nodeId);
    if (poll === undefined) return void this.#run(nodeId);
    if (poll.client === null || poll.tails.includes(tail)) return;
    // Kafka's protocol cannot add a partition to a parked Fetch.
    poll.isInterrupted = true;
    poll.client.close();
  }

  async #run(nodeId: number): Promise<void> {
    const poll: Poll = { tails: [], client: null, isInterrupted: false };
    this.#polls.set(nodeId, poll);
    while ((poll.tails = this.#ledBy(nodeId)).length > 0) {
      const { tails } = poll;
      await this.#link.operations
        .run((operation) => this.#fetch(operation, nodeId, poll))
        .catch((error: unknown) => this.#failed(tails, error));
      for (const tail of this.#all) if (tail.route.nodeId !== nodeId) this.#place(tail);
    }
    this.#polls.delete(nodeId);
  }

  #ledBy(nodeId: number): Tail[] {
    for (const tail of this.#all) if (!tail.isWanted()) this.#all.delete(tail);
    return [...this.#all].filter(({ route }) => route.nodeId === nodeId);
  }

  async #fetch(operation: Operation, nodeId: number, poll: Poll): Promise<void> {
    const { encoding, operations } = this.#link;
    const send = async (client: Client): Promise<(FetchedRun | KafkaError)[]> => {
      // More may have come while the connection was being made.
      const tails = (poll.tails = this.#ledBy(nodeId));
      const wishes = tails.map(({ next, route }) => ({ topic: route.topic.place, partition: route.index, from: next }));
      const options = { ...encoding, committedOnly: true, waitMs: WAIT_MS, partitionBytes: PARTITION_BYTES };
      [poll.client, poll.isInterrupted] = [client, false];
      return fetchPartitions(client, wishes, options).catch((error: unknown) => {
        if (poll.isInterrupted) return [];
        throw error;
      });
    };
    const route = sharedRoute(poll.tails.map((tail) => tail.route));
    let outcomes: (FetchedRun | Error)[];
    try {
      outcomes = await operation.call(route, "follow", send, WAIT_MS);
    } catch (error) {
      if (!operations.isPassing(error)) throw error;
      outcomes = poll.tails.map(() => error);
    } finally {
      poll.client = null;
    }
    const troubled = outcomes.flatMap((outcome, at) => this.#take(poll.tails[at]!, outcome) ?? []);
    if (troubled.length === 0) {
      const fed = poll.tails.filter((tail, at) => tail.next > ((outcomes[at] as FetchedRun)?.from ?? Infinity));
      if (fed.length > 0 && fed.every(({ isQuiet }) => isQuiet)) await sleep(this.#link.machine.clock, QUIET_MS);
      return;
    }
    const renewed = Promise.all(troubled.map((tail) => tail.route.renew().catch(ignore)));
    await Promise.all([operation.during(renewed), operation.pause(troubled[0]!.trouble!.error, RETRY_MS)]);
  }

  /** Returns the tail if it has to be tried again. */
  #take(tail: Tail, outcome: FetchedRun | Error): Tail | undefined {
    const { machine, operations } = this.#link;
    if (!(outcome instanceof Error)) {
      if (outcome.next > outcome.from && this.#all.delete(tail)) this.#all.add(tail);
      return void tail.take(outcome);
    }
    const { timeoutMs } = operations.options;
    const nowMs = machine.clock.monotonicMs();
    tail.trouble = { error: outcome, sinceMs: tail.trouble?.sinceMs ?? nowMs };
    if (outcome instanceof KafkaError && outcome.errorCode === ErrorCode.OFFSET_OUT_OF_RANGE)
      tail.endOutOfRange(outcome);
    else if (!operations.isPassing(outcome)) tail.end(outcome);
    else if (nowMs - tail.trouble.sinceMs > timeoutMs) tail.end(new TimedOut(timeoutMs, outcome));
    else return tail;
    return undefined;
  }

  /** The deletion of one topic fails the request that others share. */
  #failed(tails: readonly Tail[], error: unknown): void {
    const deleted = tails.filter(({ route }) => route.topic.deletion === error);
    for (const tail of deleted.length > 0 ? deleted : tails) tail.end(error);
  }
}
