import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import { ASK_AGAIN, QueryKind } from "../../../core/wire/api/1004_key_lookup.ts";
import type { FoundRecord, PartitionFindings, QueryResult } from "../../../core/wire/api/1004_key_lookup.ts";
import type { Operation, Operations } from "../../../tools/client/operations.ts";
import type { PartitionRoute } from "../../../tools/client/routes.ts";
import type { Link } from "./link.ts";
import type { LookupRequests, QueryInput } from "./lookup_requests.ts";

/** The broker works on one round while this process takes the results of another. */
const ROUND_ITEMS = 50;
const ROUND_ITEMS_MAX = 2_000;

interface Asker<Result> {
  readonly resolve: (result: Result) => void;
  readonly reject: (error: unknown) => void;
}

interface KeyQuestion extends Asker<FoundRecord> {
  readonly key: Uint8Array;
}

interface QueryQuestion extends Asker<QueryResult> {
  readonly query: QueryInput;
}

/** The questions that go out together. */
interface Round {
  keys: KeyQuestion[];
  queries: QueryQuestion[];
  /** They want the findings as a whole. */
  others: Asker<PartitionFindings>[];
}

/** The lookups in one partition. Those of one tick share a request, and each is linearizable. */
export class Lookups {
  readonly #link: Link;
  readonly #requests: LookupRequests;
  readonly #route: PartitionRoute;
  readonly #onFindings: (findings: PartitionFindings) => void;
  #rounds: Round[] = [];

  constructor(
    link: Link,
    requests: LookupRequests,
    route: PartitionRoute,
    onFindings: (of: PartitionFindings) => void,
  ) {
    this.#link = link;
    this.#requests = requests;
    this.#route = route;
    this.#onFindings = onFindings;
  }

  /** The key's last record, which may be a tombstone. */
  latest(key: Uint8Array): Promise<FoundRecord> {
    return new Promise((resolve, reject) => this.#openRound().keys.push({ key, resolve, reject }));
  }

  query(query: QueryInput): Promise<QueryResult> {
    return new Promise((resolve, reject) => this.#openRound().queries.push({ query, resolve, reject }));
  }

  /** The offsets and the leader epoch. */
  findings(): Promise<PartitionFindings> {
    return new Promise((resolve, reject) => this.#openRound().others.push({ resolve, reject }));
  }

  #openRound(): Round {
    const rounds = this.#rounds;
    const last = this.#rounds.at(-1);
    const itemsMax = rounds.length === 1 ? ROUND_ITEMS : ROUND_ITEMS_MAX;
    if (last !== undefined && last.keys.length + last.queries.length < itemsMax) return last;
    if (last === undefined) this.#link.machine.clock.atEndOfTick(this.#flush);
    rounds.push({ keys: [], queries: [], others: [] });
    return rounds.at(-1)!;
  }

  readonly #flush = (): void => {
    for (const round of this.#rounds.splice(0)) {
      this.#link.operations
        .run((operation) => this.#ask(operation, round))
        .catch((error: unknown) => {
          for (const { reject } of [...round.keys, ...round.queries, ...round.others]) reject(error);
        });
    }
  };

  async #ask(operation: Operation, round: Round): Promise<void> {
    const route = this.#route;
    for (let isFirst = true, indexedTo = -1; round.keys.length + round.queries.length + round.others.length > 0;) {
      const asked = { keys: round.keys.map(({ key }) => key), queries: round.queries.map(({ query }) => query) };
      const findings = await operation.retry(async () => {
        const found = await this.#requests.ask(operation, route, asked, isFirst);
        if (found.partitionCount === route.topic.partitions.length) return found;
        // Another client may be writing the key to a partition that this one, or the broker, does not know yet.
        await operation.during(route.renew());
        if (found.partitionCount === route.topic.partitions.length) return found;
        throw new KafkaError(ErrorCode.LEADER_NOT_AVAILABLE, `partitions are being added to ${route.topic.place.name}`);
      });
      this.#onFindings(findings);
      const count = round.keys.length + round.queries.length;
      const trouble = distribute(round, findings, route.name, this.#link.operations);
      const isBuilding = findings.indexedTo > indexedTo && findings.indexedTo < findings.stableOffset;
      if (isBuilding || round.queries.length < count) operation.progressed();
      if (round.queries.length > 0) operation.waitsFor(heldBack(route.name, findings));
      // Another replica may take over from a leader that cannot read.
      if (trouble !== null) await Promise.all([operation.during(route.renew()), operation.pause(trouble)]);
      [isFirst, indexedTo] = [false, findings.indexedTo];
    }
  }
}

/** Leaves in `round` what has to be asked again. Returns a failure that may pass. */
function distribute(round: Round, findings: PartitionFindings, name: string, operations: Operations): Error | null {
  let trouble: Error | null = null;
  // A key that is written again and again must not wait for more than what had been committed by now.
  const to = findings.highWatermark;
  const again: QueryQuestion[] = [];
  round.keys.forEach(({ key, reject, resolve }, at) => {
    const found = findings.found[at]!;
    if (found.offset !== ASK_AGAIN) return resolve(found);
    const query = { kind: QueryKind.LATEST, key, to, withRecords: true };
    again.push({ query, reject, resolve: ({ records }) => resolve(records[0]!) });
  });
  round.queries.forEach((question, at) => {
    const result = findings.results[at]!;
    const { errorCode, errorMessage } = result;
    if (errorCode === ErrorCode.NONE) question.resolve(result);
    else if (errorCode === ErrorCode.REQUEST_TIMED_OUT) again.push({ ...question, query: { to, ...question.query } });
    else {
      const error = new KafkaError(errorCode as ErrorCode, `${name}: ${errorMessage}`);
      if (!operations.isPassing(error)) return question.reject(error);
      trouble = error;
      again.push(question);
    }
  });
  for (const { resolve } of round.others) resolve(findings);
  [round.keys, round.queries, round.others] = [[], again, []];
  return trouble;
}

export function heldBack(name: string, { stableOffset }: { readonly stableOffset: number }): KafkaError {
  const text = `an open transaction or a slow disk holds ${name} back at offset ${stableOffset}`;
  return new KafkaError(ErrorCode.REQUEST_TIMED_OUT, `${text}: see \`millrace transactions\``);
}
