/** One connection of the library, and the operations that it records. */
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import { KafkaError } from "../../../engine/core/model/errors.ts";
import { UnknownOutcomeError } from "../../../engine/core/model/unknown_outcome.ts";
import { ConflictError } from "../../../engine/database/conflict_error.ts";
import type {
  Connection,
  ConnectionTopic,
  FollowOptions,
  NewRecord,
  RecordAddress,
  TopicRecord,
} from "../../../engine/embed/database/api.ts";
import { Violation } from "../history.ts";
import type { KeyHistory, Version, Write } from "./key_history.ts";

export const LEDGER = "ledger";
export const PROJECTION = "projection";
/** Each prefix has a key in both partitions. */
export const KEYS: readonly string[] = ["a0", "a1", "b0", "b1"];

/** The projection has a copy of this for each record of the ledger. */
export type Entry = Pick<Version, "key" | "write">;

/** A pause between a read and the write that depends on it, in which others can interfere. */
type Think = () => Promise<void>;

export interface UserOptions {
  readonly name: string;
  readonly history: KeyHistory;
  /** The longest that one call may take. */
  readonly callMsMax: number;
  readonly nowMs: () => number;
  /** Whether a batch may fail its checksum. */
  readonly mayBeCorrupt: () => boolean;
  readonly tell: (line: string) => void;
}

export class LibraryUser {
  readonly #options: UserOptions;
  readonly #db: Connection;
  readonly #ledger: ConnectionTopic<Entry>;
  readonly #projection: ConnectionTopic<Entry>;

  static async open(db: Connection, options: UserOptions): Promise<LibraryUser> {
    return new LibraryUser(db, await db.topic<Entry>(LEDGER), await db.topic<Entry>(PROJECTION), options);
  }

  private constructor(
    db: Connection,
    ledger: ConnectionTopic<Entry>,
    projection: ConnectionTopic<Entry>,
    options: UserOptions,
  ) {
    this.#db = db;
    this.#ledger = ledger;
    this.#projection = projection;
    this.#options = options;
  }

  /** Resolves to the key's last offset, or to undefined after a timeout. */
  get(key: string): Promise<number | null | undefined> {
    const { history, name } = this.#options;
    return this.#call(`get ${key}`, async () => {
      const calledAt = history.now();
      const record = await this.#ledger.get(key);
      const last = record?.offset ?? null;
      const write = record?.value.write;
      history.sights.push({ what: `a get of ${name}`, key, calledAt, returnedAt: history.now(), last, write });
      return last;
    });
  }

  /** Reads one key, or all. */
  async read(key?: string): Promise<void> {
    const { history, name } = this.#options;
    const calledAt = history.now();
    const records = await this.#call("read", () => Array.fromAsync(this.#ledger.read(key ? { key } : {})));
    if (records !== undefined) this.#saw(`a read of ${name}`, key ? [key] : KEYS, calledAt, records);
  }

  append(key: string): Promise<void> {
    return this.#write([key], new Map(), ([record]) => this.#ledger.append([record!]));
  }

  async appendIfUnchanged(key: string, think: Think): Promise<void> {
    const { history, name } = this.#options;
    const ifLastOffset = await this.get(key);
    if (ifLastOffset === undefined) return;
    await think();
    await this.#write([key], new Map([[key, ifLastOffset]]), async ([record], { calledAt }) => {
      try {
        return await this.#ledger.append([record!], { ifLastOffset });
      } catch (error) {
        const sight = { what: `a conflict of ${name}`, key, calledAt, returnedAt: history.now() };
        if (error instanceof ConflictError) history.sights.push({ ...sight, last: error.actual });
        throw error;
      }
    });
  }

  /** Writes `keys` if neither they nor `checked` have changed. */
  async transfer(keys: readonly string[], checked: string, think: Think): Promise<void> {
    const involved = [...keys, checked];
    const lasts = await Promise.all(involved.map((key) => this.get(key)));
    if (lasts.includes(undefined)) return;
    await think();
    const conditions = new Map(involved.map((key, at) => [key, lasts[at] ?? null]));
    await this.#write(keys, conditions, (records) => {
      const atomic = this.#db.atomic().check(this.#ledger, checked, { ifLastOffset: conditions.get(checked)! });
      for (const record of records) atomic.append(this.#ledger, record, { ifLastOffset: conditions.get(record.key!)! });
      return atomic.commit();
    });
  }

  /** Copies the next records to the projection. Resolves to true if there were none. */
  async project(limit: number, think?: Think): Promise<boolean> {
    const position = await this.#call("position", () => this.#ledger.position("projector"));
    const records =
      position && (await this.#call("read", () => Array.fromAsync(this.#ledger.read({ from: position, limit }))));
    if (records === undefined || records.length === 0) return records !== undefined;
    await think?.();
    const copies = records.map(({ value }) => ({ value }));
    await this.#call("projection", () =>
      this.#db.atomic().append(this.#projection, copies).save(position!, records).commit(),
    );
    return false;
  }

  /** Follows from the oldest record into `records`, until the signal or a timeout. */
  async follow(options: FollowOptions, records: TopicRecord<Entry>[]): Promise<void> {
    const what = `the follower of ${options.key ?? options.prefix}`;
    try {
      for await (const record of this.#ledger.follow(options)) {
        if (!record.key!.startsWith(options.key ?? options.prefix!)) throw new Violation(`${what} gets ${record.key}`);
        records.push(record);
        this.#saw(what, [record.key!], -Infinity, records);
      }
    } catch (error) {
      this.#requireExpected(what, error);
    }
  }

  #saw(what: string, keys: readonly string[], calledAt: number, records: readonly TopicRecord<Entry>[]): void {
    const { history } = this.#options;
    for (const key of keys) {
      const own = records.filter((record) => record.key === key);
      const all = own.map(({ offset }) => offset);
      const write = own.at(-1)?.value.write;
      history.sights.push({ what, key, calledAt, returnedAt: history.now(), last: all.at(-1) ?? null, write, all });
    }
  }

  async #write(
    keys: readonly string[],
    conditions: Write["conditions"],
    send: (records: NewRecord<Entry>[], write: Write) => Promise<RecordAddress[]>,
  ): Promise<void> {
    const { history } = this.#options;
    const write = history.begin(keys, conditions);
    const records = keys.map((key) => ({ key, value: { key, write: write.id } }));
    await this.#call(`write ${write.id} of ${keys.join()} if ${JSON.stringify([...conditions])}`, async () => {
      try {
        return (write.outcome = await send(records, write));
      } catch (error) {
        if (!(error instanceof UnknownOutcomeError))
          write.outcome = error instanceof ConflictError ? "conflict" : "refused";
        throw error;
      } finally {
        write.returnedAt = history.now();
      }
    });
  }

  /** Resolves to undefined after an error that the API allows. */
  async #call<Result>(what: string, call: () => Promise<Result>): Promise<Result | undefined> {
    const { callMsMax, name, nowMs, tell } = this.#options;
    const startMs = nowMs();
    const [outcome] = await Promise.allSettled([call()]);
    const ms = Math.round(nowMs() - startMs);
    const isDone = outcome.status === "fulfilled";
    tell(`${name}: ${what}, ${ms} ms: ${isDone ? summaryOf(outcome.value) : outcome.reason}`);
    if (ms > callMsMax) throw new Violation(`${name} waits ${ms} ms for ${what}`);
    if (isDone) return outcome.value;
    this.#requireExpected(what, outcome.reason);
    return undefined;
  }

  /** The library has to hide every fault that passes within its timeout. */
  #requireExpected(what: string, error: unknown): void {
    if (error instanceof ConflictError || error instanceof UnknownOutcomeError || isTimeout(error)) return;
    const isCorrupt = error instanceof KafkaError && error.errorCode === ErrorCode.CORRUPT_MESSAGE;
    if (isCorrupt && this.#options.mayBeCorrupt()) return;
    throw new Violation(`${this.#options.name}: ${what} fails with ${String(error)}`, { cause: error });
  }
}

export function isTimeout(error: unknown): boolean {
  return error instanceof KafkaError && error.errorCode === ErrorCode.REQUEST_TIMED_OUT;
}

function summaryOf(result: unknown): string {
  if (!Array.isArray(result)) return typeof result === "number" || result === null ? String(result) : "done";
  return result.map(({ offset, partition }: RecordAddress) => `${partition}:${offset}`).join(" ");
}
