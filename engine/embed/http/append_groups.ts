import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { ConflictError } from "../../database/conflict_error.ts";
import type { RecordAddress } from "../../database/records.ts";
import type { Condition, PlacedRecord, PlannedWrite, Target } from "../database/backend.ts";
import type { Session } from "../database/session.ts";
import type { Deadline } from "./deadline.ts";

/** Well below the default of max.message.bytes, so that a group is one batch. */
const GROUP_BYTES_MAX = 256 << 10;
const RECORD_OVERHEAD_BYTES = 64;
const NONE: readonly never[] = [];
/** After these, nothing of a group was written, and one member may be to blame. */
const REFUSALS: ReadonlySet<ErrorCode> = new Set([
  ErrorCode.MESSAGE_TOO_LARGE,
  ErrorCode.RECORD_LIST_TOO_LARGE,
  ErrorCode.INVALID_RECORD,
]);

interface Member {
  readonly records: readonly PlacedRecord[];
  readonly conditions: readonly Condition[];
  readonly resolve: (addresses: RecordAddress[] | Promise<RecordAddress[]>) => void;
  readonly reject: (error: unknown) => void;
}

interface Group {
  readonly members: Member[];
  bytes: number;
}

/**
 * Makes one batch of the plain appends that a partition gets in one tick. A local database would write each by itself,
 * because each request ends with a pause of the program. A connection gathers its writes anyway.
 */
export class AppendGroups {
  readonly #session: Session;
  readonly #groups = new Map<Target, Group>();

  constructor(session: Session) {
    this.#session = session;
  }

  /** The conditions must not be on keys that such appends write. */
  write(
    target: Target,
    records: readonly PlacedRecord[],
    conditions: readonly Condition[],
    deadline: Deadline,
  ): Promise<RecordAddress[]> {
    const { isLocal, machine } = this.#session.backend;
    if (!isLocal) return deadline.write(this.#session, { records, conditions, deletions: NONE, saves: NONE });
    deadline.beginWrite();
    let bytes = 0;
    for (const { input } of records) bytes += input.key!.length + input.value!.length + RECORD_OVERHEAD_BYTES;
    if (this.#groups.size === 0) machine.clock.atEndOfTick(this.#flush);
    let group = this.#groups.get(target);
    if (group !== undefined && group.bytes + bytes > GROUP_BYTES_MAX) group = void this.#send(group.members);
    if (group === undefined) this.#groups.set(target, (group = { members: [], bytes: 0 }));
    group.bytes += bytes;
    const { members } = group;
    return new Promise((resolve, reject) => members.push({ records, conditions, resolve, reject }));
  }

  readonly #flush = (): void => {
    const groups = [...this.#groups.values()];
    this.#groups.clear();
    for (const { members } of groups) this.#send(members);
  };

  #send(members: readonly Member[]): void {
    const records = [] as PlacedRecord[];
    const conditions = [] as Condition[];
    for (const member of members) {
      for (const record of member.records) records.push(record);
      for (const condition of member.conditions) conditions.push(condition);
    }
    const written = (addresses: RecordAddress[]): void => {
      let at = 0;
      for (const member of members) member.resolve(addresses.slice(at, (at += member.records.length)));
    };
    const failed = (error: unknown): void => {
      const isRefused =
        error instanceof ConflictError || (error instanceof KafkaError && REFUSALS.has(error.errorCode));
      for (const member of members) {
        if (isRefused && members.length > 1) member.resolve(this.#submit(member.records, member.conditions));
        else member.reject(error);
      }
    };
    this.#submit(records, conditions).then(written, failed);
  }

  #submit(records: readonly PlacedRecord[], conditions: readonly Condition[]): Promise<RecordAddress[]> {
    const write: PlannedWrite = { records, conditions, deletions: NONE, saves: NONE };
    return this.#session.write(() => write, undefined);
  }
}
