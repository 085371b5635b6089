import { isSameSecret } from "../../core/base/constant_time.ts";
import type { Stepwise } from "../../core/base/steps.ts";
import { NO_POSITION } from "../../cluster/raft/position.ts";
import type { LogPosition } from "../../cluster/raft/position.ts";
import { isOfVoters, readRawBatches } from "../../cluster/raft/log/raft_batch.ts";
import type { ControlRecord } from "../../cluster/raft/log/raft_batch.ts";
import type { ReplicatedState } from "../../cluster/raft/replicated_state.ts";
import { readSnapshot } from "../../cluster/raft/snapshots/snapshot_file.ts";
import type { SnapshotId, SnapshotSource } from "../../cluster/raft/snapshots/snapshot_file.ts";
import { DataDirectoryError } from "../../core/model/errors.ts";
import { WireError } from "../../core/wire/wire_error.ts";
import { scans } from "../../io/scans.ts";
import { Tree } from "../tree/tree.ts";
import type { TreeEvent } from "../tree/tree.ts";
import { executeWrite } from "../tree/writes.ts";
import { hasExpired } from "../tree/znode.ts";
import { JuteReader, JuteWriter } from "../wire/jute.ts";
import { ZkError } from "../wire/protocol.ts";
import { readWrite } from "../wire/requests.ts";
import { decodeEntry } from "./entries.ts";
import type { Attach, Entry, Request } from "./entries.ts";
import { addRecord, snapshotRecords } from "./snapshot_records.ts";
import type { Contents, Session } from "./snapshot_records.ts";

/** The znode log's partition index in `__cluster_metadata`. */
export const ZNODE_PARTITION = 1;

/** "unknown": it has expired, or the password is wrong. "stale": see Attach.knownZxid. */
export type Attached = Session | "unknown" | "stale";

/** Is notified as each entry is applied, first of its events and then of its outcome. It may read the state. */
export interface StateListener {
  changed(event: TreeEvent): void;
  attached(ticket: number, outcome: Attached): void;
  /** `body` holds the response and is valid only during the call. */
  executed(request: Request, error: ZkError, body: JuteWriter): void;
  /** The session was closed, or has expired. */
  ended(session: number): void;
  /** A snapshot has replaced the state, without events for the skipped changes. */
  replaced(): void;
}

/**
 * The state machine that builds the tree and the sessions from committed entries.
 *
 * Invariants:
 *  Z1  the outcome of an entry depends on the entries before it, and on nothing else
 *  Z2  each write of a connection is executed at most once, and only after all its earlier ones
 *  Z3  only an entry from a later release may throw, because a throw would stop every server at every start
 */
export class ZnodeState implements ReplicatedState, Contents {
  readonly partition = ZNODE_PARTITION;
  readonly rescueCommand = "millrace quorum rescue --znodes";
  position: LogPosition = NO_POSITION;
  controls: readonly ControlRecord[] = [];
  tree = Tree.initial();
  sessions = new Map<number, Session>();
  /** The zxid of the entry being applied, or else of the last applied one. */
  zxid = 0;
  listener: StateListener | null = null;
  readonly #body = new JuteWriter();

  apply(batches: readonly Uint8Array[]): void {
    for (const bytes of batches) {
      for (const batch of readRawBatches(bytes, scans().crc32c)) {
        const { baseOffset, epoch, lastOffset, records, timestamp } = batch;
        if (baseOffset !== this.zxid) {
          throw new DataDirectoryError("DAMAGED", `the znodes' log has a gap from ${this.zxid} to ${baseOffset}`);
        }
        for (const record of records) {
          this.zxid++;
          const entry = orNull(() => decodeEntry(record));
          if (entry !== null) this.#take(entry, timestamp);
        }
        for (const { type, value } of batch.controls.filter(isOfVoters)) {
          this.controls = [...this.controls.filter((each) => each.type !== type), { type, value: value.slice() }];
        }
        this.zxid = lastOffset + 1;
        this.position = { offset: lastOffset, epoch, timestamp };
      }
    }
  }

  *prepare(bytes: Uint8Array, id: SnapshotId): Stepwise<() => void> {
    const contents: Contents = { tree: new Tree(), sessions: new Map() };
    const batches = readRawBatches(bytes, scans().crc32c);
    const { controls, position } = yield* readSnapshot(batches, id, (record) => addRecord(contents, record));
    return () => {
      Object.assign(this, contents, { controls, position, zxid: id.endOffset });
      this.listener?.replaced();
    };
  }

  source(): SnapshotSource {
    return { position: this.position, controls: this.controls, frames: () => snapshotRecords(this) };
  }

  #take(entry: Entry, timeMs: number): void {
    switch (entry.kind) {
      case "request":
        return this.#execute(entry, timeMs);
      case "attach": {
        const outcome = this.#attach(entry);
        return this.listener?.attached(entry.ticket, outcome);
      }
      case "expire":
        this.#end(entry.session);
        return this.listener?.ended(entry.session);
      case "reap": {
        const node = this.tree.get(entry.path);
        if (node !== undefined && hasExpired(node, timeMs)) this.tree.delete(node, this.zxid);
        return this.#emitEvents();
      }
    }
  }

  #attach({ knownZxid, password, session: id, timeoutMs }: Attach): Attached {
    const { sessions, zxid } = this;
    if (id === 0) {
      const opened = { id: zxid, password: new Uint8Array(password), timeoutMs, attachment: zxid, nextNumber: 0 };
      sessions.set(zxid, opened);
      return opened;
    }
    const session = sessions.get(id);
    if (session === undefined || !isSameSecret(session.password, password)) return "unknown";
    if (session.attachment > knownZxid) return "stale";
    return Object.assign(session, { timeoutMs, attachment: zxid, nextNumber: 0 });
  }

  #execute(request: Request, timeMs: number): void {
    const { allowsTtl, identities } = request;
    const session = this.sessions.get(request.session);
    if (session?.attachment !== request.attachment || session.nextNumber !== request.number) return; // Z2
    session.nextNumber++;
    const reader = new JuteReader(request.bytes);
    const write = orNull(() => readWrite(reader.int(), reader));
    const out = this.#body;
    out.length = 0;
    let error: ZkError = write === null ? ZkError.MARSHALLING : ZkError.OK;
    if (write?.kind === "closeSession") this.#end(session.id);
    else if (write !== null) {
      const { tree, zxid } = this;
      error = executeWrite(write, { tree, session: session.id, identities, zxid, timeMs, allowsTtl, out });
      this.#emitEvents();
    }
    this.listener?.executed(request, error, out);
    if (write?.kind === "closeSession") this.listener?.ended(session.id);
  }

  #end(id: number): void {
    this.sessions.delete(id);
    this.tree.deleteEphemerals(id, this.zxid);
    this.#emitEvents();
  }

  #emitEvents(): void {
    const { events } = this.tree;
    for (const event of events) this.listener?.changed(event);
    events.length = 0;
  }
}

/** Z3 */
function orNull<Result>(read: () => Result): Result | null {
  try {
    return read();
  } catch (error) {
    if (error instanceof WireError) return null;
    throw error;
  }
}
