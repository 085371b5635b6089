import type { Disk } from "../../../io/disk.ts";
import { CommitMark } from "../log/commit_mark.ts";
import {
  EMPTY_HISTORY,
  boundSpans,
  endOf,
  latestVoterIds,
  mergeSpans,
  spansBelow,
  spansOfSnapshot,
} from "./history.ts";
import type { History } from "./history.ts";
import { formatHistoryFile, historyPath } from "./history_file.ts";
import type { StoredHistory } from "./history_file.ts";
import { LogOutline } from "../log/log_outline.ts";
import type { ControlRecord } from "../log/raft_batch.ts";
import { ReplacedFile } from "../replaced_file.ts";
import type { RecoveredReplica } from "../replica_recovery.ts";
import type { SnapshotId } from "../snapshots/snapshot_file.ts";
import type { VoterStatus } from "../voters/voter_status.ts";
import { dynamicVoterIds } from "../voters/voter_set.ts";

/**
 * HistoryKeeper: the History and VoterStatus of one replica while its log changes, and their files.
 *
 * The history file is rewritten when an epoch, the voters or the voter status change. In between, the commit mark
 * tells how far the last epoch is committed.
 *
 * Owner: one RaftLog. Errors: `onFault` gets a DiskFault, and `persisted` rejects with it from then on.
 */
export class HistoryKeeper {
  readonly #file: ReplacedFile;
  readonly #mark: CommitMark;
  readonly #onFault: (error: unknown) => void;
  /** The epochs that are not yet wholly in `#stored.committed`. */
  readonly #outline = new LogOutline();
  #stored: StoredHistory;
  #committedOffset: number;
  #logFault: Error | null = null;
  /** The committed epoch and control records at the last write of the file. */
  #written: { readonly epoch: number; readonly controls: readonly ControlRecord[] } | null = null;

  constructor(disk: Disk, folder: string, recovered: RecoveredReplica, onFault: (error: unknown) => void) {
    this.#file = new ReplacedFile(disk, historyPath(folder));
    this.#mark = new CommitMark(disk, folder);
    this.#onFault = onFault;
    this.#stored = recovered.history;
    this.#outline.spans = [...recovered.spans];
    this.#committedOffset = endOf(recovered.history.committed);
  }

  get voterStatus(): VoterStatus {
    return this.#stored.voterStatus;
  }

  get lacksVote(): boolean {
    return this.#stored.lacksVote === true;
  }

  setLacksVote(lacksVote: boolean): void {
    if (lacksVote !== this.lacksVote) this.#store({ lacksVote });
  }

  /** Unlike the state machine's position, it survives a restart. */
  get committedOffset(): number {
    return this.#committedOffset;
  }

  get current(): History {
    const { spans } = this.#outline;
    return {
      ...this.#stored,
      committed: boundSpans(mergeSpans(this.#stored.committed, spansBelow(spans, this.#committedOffset))),
      uncommitted: boundSpans(spans.filter(({ endOffset }) => endOffset > this.#committedOffset)),
    };
  }

  appended(bytes: Uint8Array, at: number): void {
    this.#outline.add(bytes, at);
  }

  truncated(offset: number): void {
    this.#outline.spans = spansBelow(this.#outline.spans, offset);
  }

  /** `controls` must be the same array for as long as the voters stay. */
  committed(offset: number, controls: readonly ControlRecord[]): void {
    if (offset < this.#committedOffset) return;
    this.#committedOffset = offset;
    this.#mark.advance(offset);
    const epoch = this.#outline.spans.findLast(({ startOffset }) => startOffset < offset)?.epoch;
    if (epoch === undefined || (epoch === this.#written?.epoch && controls === this.#written.controls)) return;
    this.#written = { epoch, controls };
    const { committed, voterIds } = this.current;
    this.#store({ voterIds: dynamicVoterIds(controls) ?? latestVoterIds(committed) ?? voterIds });
  }

  /** The log was replaced by a snapshot of the leader, whose history is `theirs` if it has sent one. */
  restarted(id: SnapshotId, theirs: History | null): void {
    const own = this.current;
    const committed = mergeSpans(own.committed, spansBelow(theirs?.committed ?? [], id.endOffset));
    this.#stored = { ...this.#stored, committed, seedSource: theirs?.seedSource || own.seedSource };
    this.#outline.spans = spansOfSnapshot(id);
    this.#committedOffset = Math.max(this.#committedOffset, id.endOffset);
    this.#store({});
  }

  /** Takes over the early epochs that the leader knows and this replica has lost. */
  complete(theirs: History): void {
    const { committed } = this.current;
    const earlier = spansBelow(theirs.committed, committed[0]?.startOffset ?? 0);
    if (earlier.length > 0) this.#store({ committed: boundSpans(mergeSpans(earlier, committed)) });
  }

  /** The replica's unused seed was set aside. */
  forget(): void {
    this.#outline.spans = [];
    this.#committedOffset = 0;
    this.#store(EMPTY_HISTORY);
  }

  setVoterStatus(voterStatus: VoterStatus): void {
    if (voterStatus !== this.voterStatus) this.#store({ voterStatus });
  }

  /** The log's files no longer follow its memory, so a newer history would contradict them at the next start. */
  stopWriting(fault: Error): void {
    this.#logFault = fault;
  }

  /** Resolves when the file is durable. */
  persisted(): Promise<void> {
    if (this.#logFault === null) return this.#file.persisted();
    return this.#file.persisted().then(() => Promise.reject(this.#logFault));
  }

  async close(): Promise<void> {
    await this.#mark.close();
    await this.persisted();
  }

  #store(changes: Partial<StoredHistory>): void {
    this.#stored = { ...this.#stored, ...this.current, uncommitted: [], ...changes };
    this.#outline.spans = this.#outline.spans.filter(({ endOffset }) => endOffset >= this.#committedOffset);
    if (this.#logFault !== null) return;
    this.#file.replace(formatHistoryFile(this.#stored));
    this.persisted().catch(this.#onFault);
  }
}
