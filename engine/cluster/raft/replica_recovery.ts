/**
 * Decides at a start whether a replica's files are usable, before anything changes them.
 *
 *   intact, or a torn tail         -> continues; the tail is set aside
 *   damaged, and peers have a copy -> the damage is set aside, and the replica copies before it votes
 *   damaged, and the only copy     -> refused
 */
import { finishNow } from "../../core/base/steps.ts";
import { DataDirectoryError } from "../../core/model/errors.ts";
import type { Disk } from "../../io/disk.ts";
import type { Logger } from "../../io/logger.ts";
import { COMMIT_MARK_FILE } from "../../storage/log/directory_names.ts";
import { readCommitMark } from "./log/commit_mark.ts";
import { NOBODY } from "./election/election.ts";
import type { ReplicaKey } from "./election/election.ts";
import { findSnapshot } from "./snapshots/find_snapshot.ts";
import { EMPTY_HISTORY, contradict, endOf, latestVoterIds, mergeSpans, spansBelow } from "./history/history.ts";
import type { EpochSpan } from "./history/history.ts";
import { ANY_OWNER, NEW_REPLICA, formatHistoryFile, historyPath, readHistoryFile } from "./history/history_file.ts";
import type { StoredHistory } from "./history/history_file.ts";
import { lossIn, scanSegments } from "./log/log_damage.ts";
import type { ReplicatedState } from "./replicated_state.ts";
import { recordFilesIn, setAside, truncateAtBreak } from "./log/set_aside.ts";
import { isSafeVoterEdit } from "./voters/voter_status.ts";
import { readStoredLog } from "./log/stored_log.ts";
import type { StoredLog } from "./log/stored_log.ts";
import type { RunEnd } from "../../storage/log/run_end.ts";

/** The node that opens a log. */
export interface Replica extends ReplicaKey {
  /** The static voters of its configuration. Empty if it has none. */
  readonly configuredVoterIds: readonly number[];
  /** The operator has chosen to continue with whatever is intact. */
  readonly acceptsLoss?: boolean;
}

export interface ReplicaOpening {
  readonly disk: Disk;
  readonly logger: Logger;
  readonly folder: string;
  readonly runEnd: RunEnd;
  /** Null: a broker, which never votes. */
  readonly replica: Replica | null;
  /** Gets the newest whole snapshot. */
  readonly state: ReplicatedState;
  /** Runs the storage layer's recovery, which repairs single epochs. */
  readonly mendEpochs: () => void;
}

export interface RecoveredReplica {
  readonly history: StoredHistory;
  /** The epochs of the snapshot and the segments. */
  readonly spans: readonly EpochSpan[];
  /** The segments were changed, so their indexes must be rebuilt. */
  readonly isChanged: boolean;
}

/** Throws DataDirectoryError, DiskFault. */
export function recoverReplica(opening: ReplicaOpening): RecoveredReplica {
  const { disk, folder, logger, replica, runEnd, state } = opening;
  const snapshots = loadSnapshot(opening);
  const read = (): StoredLog => readStoredLog(disk, folder, state, replica?.id ?? NOBODY);
  let log = read();
  let history = historyOf(opening, log);
  const snapshotOffset = state.position.offset + 1;
  const committedOffset = Math.max(readCommitMark(disk, folder), endOf(history.committed), snapshotOffset);
  const { broken } = log.scanned;
  const loss = snapshots.loss ?? lossIn(log.scanned, { runEnd, committedOffset, snapshotOffset });
  if (snapshots.loss !== null && replica?.acceptsLoss === true) {
    throw new DataDirectoryError("DAMAGED", `${folder}: ${loss}, so nothing is intact: restore a backup`);
  }
  // The lost records may have named the voters. Without a vote, the replica can do no harm.
  if (loss !== null) history = giveUpVote(opening, history, loss);
  else if (replica !== null && history.voterStatus !== "copying") checkVoterEdit(opening, replica, log, history);
  if (snapshots.unusable.length > 0) {
    const keptIn = setAside(disk, folder, snapshots.unusable);
    logger.warn("a damaged snapshot was set aside", { keptIn });
  }
  if (broken !== null && snapshots.loss === null) truncateAtBreak(disk, folder, broken, logger);
  const isAtOdds = (): boolean => contradict(history.committed, spansBelow(log.spans, committedOffset));
  const needsMending = log.hasOddEpoch || isAtOdds();
  const isChanged = broken !== null || snapshots.loss !== null || needsMending;
  if (needsMending) opening.mendEpochs();
  if (isChanged) log = read();
  if (isAtOdds()) throw mixedFiles(opening);
  // A sole voter commits whatever it has stored.
  const isSole = log.voterIds.length === 1 && log.voterIds[0] === replica?.id;
  const committed = spansBelow(log.spans, isSole ? Infinity : committedOffset);
  history = { ...history, committed: mergeSpans(history.committed, committed) };
  return { history, spans: log.spans, isChanged };
}

interface LoadedSnapshot {
  /** Files that must not be read again, or sent to a follower. */
  readonly unusable: readonly string[];
  /** Why the log cannot be replayed at all, or null. */
  readonly loss: string | null;
}

function loadSnapshot({ disk, folder, logger, state }: ReplicaOpening): LoadedSnapshot {
  try {
    const { notes, snapshot, snapshots } = findSnapshot(disk, folder, (bytes, id) =>
      finishNow(state.prepare(bytes, id)),
    );
    for (const note of notes) logger.warn("metadata snapshot skipped", { note });
    snapshot?.(true);
    return { unusable: snapshots.slice(snapshots.length - notes.length).map(({ name }) => name), loss: null };
  } catch (error) {
    if (!(error instanceof DataDirectoryError) || error.code !== "DAMAGED") throw error;
    return { unusable: recordFilesIn(disk, folder), loss: "its snapshot is damaged or missing" };
  }
}

function historyOf({ disk, folder, logger, replica }: ReplicaOpening, log: StoredLog): StoredHistory {
  const owner = replica === null ? "broker" : `${replica.id}:${replica.directoryId}`;
  const stored = readHistoryFile(disk, folder);
  const voterIds = log.voterIds.length === 0 && typeof stored === "object" ? stored.voterIds : log.voterIds;
  const hasPeers = voterIds.some((id) => id !== replica?.id);
  if (typeof stored === "object") {
    const isCopy = stored.voterStatus === "member" && ![owner, ANY_OWNER].includes(stored.owner) && hasPeers;
    return { ...stored, owner, voterStatus: isCopy ? "copying" : stored.voterStatus };
  }
  if (stored === "damaged") logger.warn("a damaged file is rebuilt", { path: historyPath(folder) });
  if (log.spans.length === 0 && log.scanned.broken === null) return { ...NEW_REPLICA, owner };
  // Apache Kafka and earlier releases write no such file, and a single node only with its first snapshot.
  const voterStatus = stored === "damaged" && hasPeers ? "copying" : "member";
  return { ...EMPTY_HISTORY, voterIds: log.voterIds, owner, voterStatus };
}

function checkVoterEdit(
  { folder, state }: ReplicaOpening,
  { acceptsLoss = false, configuredVoterIds: after }: Replica,
  log: StoredLog,
  history: StoredHistory,
): void {
  if (acceptsLoss || after.length === 0 || log.hasDynamicVoters) return;
  const before = [history.voterIds, latestVoterIds(log.spans) ?? []].find((ids) => !isSafeVoterEdit(ids, after));
  if (before === undefined) return;
  throw new DataDirectoryError(
    "FOREIGN",
    `${folder} belongs to the voters ${before.join(", ")}, but its configuration has ${after.join(", ")}, ` +
      "who may lack committed records: restore the configuration, and remove one voter at a time. " +
      `If the others are lost for good, run \`${state.rescueCommand}\``,
  );
}

/** The voter status is stored before the log is truncated, or the next start would find nothing wrong. */
function giveUpVote(opening: ReplicaOpening, history: StoredHistory, loss: string): StoredHistory {
  const { disk, folder, logger, replica, state } = opening;
  if (replica === null) return history;
  if (replica.acceptsLoss === true) {
    const offset = Math.max(scanSegments(disk, folder).endOffset, state.position.offset + 1);
    disk.remove(`${folder}/${COMMIT_MARK_FILE}`);
    return { ...history, committed: spansBelow(history.committed, offset) };
  }
  if (history.voterStatus !== "copying" && history.voterIds.every((id) => id === replica.id)) {
    const advice = `restore a backup, or keep what is intact with \`${state.rescueCommand}\``;
    throw new DataDirectoryError("DAMAGED", `${folder}: ${loss}, and no other voter has a copy: ${advice}`);
  }
  const copying: StoredHistory = { ...history, voterStatus: "copying" };
  disk.replaceFile(historyPath(folder), formatHistoryFile(copying));
  logger.warn("the Raft log has lost records: this node copies them before it votes", { folder, loss });
  return copying;
}

function mixedFiles({ folder }: ReplicaOpening): DataDirectoryError {
  const problem = `the epochs in ${folder} are damaged, or its files are from different clusters`;
  const advice = "move that folder out of the data directory if other nodes have a copy, or restore a backup";
  return new DataDirectoryError("DAMAGED", `${problem}: ${advice}`);
}
