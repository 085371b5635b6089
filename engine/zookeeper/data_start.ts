/** Finds a ZooKeeper server's data and carries out its DataPlan. Errors: DataDirectoryError, DiskFault. */
import { listLogFiles } from "../cluster/raft/snapshots/find_snapshot.ts";
import { NEW_REPLICA, formatHistoryFile, historyPath, readHistoryFile } from "../cluster/raft/history/history_file.ts";
import { writeSeed } from "../cluster/raft/seed.ts";
import { makeDirectories } from "../cluster/store/held_directories.ts";
import { hasMetadataFiles } from "../cluster/store/lost_metadata.ts";
import { isSameData } from "../core/base/same_data.ts";
import { formatProperties, parseProperties } from "../core/config/properties.ts";
import type { LeaderEpoch, Offset } from "../core/model/offsets.ts";
import type { Clock } from "../io/clock.ts";
import type { Disk } from "../io/disk.ts";
import type { Logger } from "../io/logger.ts";
import { META_PROPERTIES_FILE } from "../storage/directory/meta_properties.ts";
import { ZNODE_LOG_DIRECTORY } from "../storage/log/directory_names.ts";
import { parseSegmentFileName } from "../storage/segment/segment_names.ts";
import { DATA_NOTE_FILE } from "./data_plan.ts";
import type { DataNote, DataPlan, FoundData } from "./data_plan.ts";
import { treeSource } from "./stored_znodes.ts";
import { EPOCH_ZXIDS, lastZxidIn, readVersion2 } from "./version2.ts";
import type { ZooConfig } from "./zoo_cfg.ts";

/** All imports count as one source: the servers elect the latest, as ZooKeeper would. */
const IMPORT_SOURCE = 1;

function znodeFolderOf(logDir: string): string {
  return `${logDir}/millrace/${ZNODE_LOG_DIRECTORY}`;
}

/** Changes nothing. */
export function findData(disk: Disk, zoo: ZooConfig): FoundData {
  const folder = znodeFolderOf(zoo.logDir);
  const history = readHistoryFile(disk, folder);
  const hasRecords = hasMetadataFiles(disk, folder);
  const isNew = typeof history === "object" && history.voterStatus === "new";
  const isUnused = isNew && (history.seedSource === IMPORT_SOURCE || !hasRecords);
  const { logs, snapshots } = listLogFiles(disk, folder);
  const note = readNote(disk, zoo.dataDir);
  const formerDir = hasMetadataFiles(disk, znodeFolderOf(zoo.dataDir)) ? zoo.dataDir : (note?.logDir ?? null);
  return {
    note,
    version2Zxid: lastZxidIn(disk, zoo),
    log: isUnused ? "unused" : history !== "missing" || hasRecords ? "used" : "none",
    logStartOffset: Math.min(
      ...logs.map((name) => parseSegmentFileName(name)!.baseOffset),
      ...snapshots.map(({ endOffset }) => endOffset),
    ),
    otherLogDir: formerDir === zoo.logDir ? null : formerDir,
    lacksFolder: disk.exists(`${zoo.logDir}/millrace/${META_PROPERTIES_FILE}`) && !disk.exists(folder),
    hasInitializeFile: disk.exists(`${zoo.dataDir}/initialize`),
  };
}

export interface DataStart {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly zoo: ZooConfig;
}

/** The caller holds the directory's lock. */
export function prepareData(start: DataStart, found: FoundData, plan: DataPlan): void {
  const { disk, logger, zoo } = start;
  const folder = znodeFolderOf(zoo.logDir);
  makeDirectories(disk, folder);
  if (plan === "copy") {
    const advice = `if the ensemble is new or was rescued, create ${zoo.dataDir}/initialize and restart`;
    return logger.warn(`this server has no znodes, and waits for a leader: ${advice}`);
  }
  if (plan === "import") importVersion2(start, folder);
  // The next start must not take a server that is still waiting for its first election for a wiped one.
  else if (found.log === "none") disk.replaceFile(historyPath(folder), formatHistoryFile(NEW_REPLICA));
  noteData(disk, zoo, found);
}

/** ZooKeeper's data becomes a seed. Its own files stay as they are. */
function importVersion2({ clock, disk, logger, zoo }: DataStart, folder: string): void {
  const { tree, zxid } = readVersion2(disk, zoo);
  const id = { endOffset: zxid as Offset, epoch: 1 as LeaderEpoch };
  // A standalone ZooKeeper stays in epoch 0.
  const voterIds = zxid > EPOCH_ZXIDS ? [...zoo.servers.keys()] : [];
  writeSeed(disk, folder, treeSource(tree, id, clock.wallMs()), IMPORT_SOURCE, voterIds);
  const fields = { from: `${zoo.dataDir}/version-2`, znodes: tree.size };
  logger.info("imported ZooKeeper's data, without its sessions", fields);
}

/** Records that the server has znodes, so that no later start takes their absence for a first start. */
function noteData(disk: Disk, { dataDir, logDir }: ZooConfig, found: FoundData): void {
  const note: DataNote = {
    logDir: logDir === dataDir ? null : logDir,
    importedZxid: found.version2Zxid || (found.note?.importedZxid ?? 0),
  };
  makeDirectories(disk, dataDir);
  if (!disk.isWritable(dataDir)) return;
  if (disk.remove(`${dataDir}/initialize`)) disk.syncDirectory(dataDir);
  if (isSameData(note, found.note ?? { logDir: null, importedZxid: 0 })) return;
  const text = formatProperties([
    ["data.log.dir", note.logDir ?? ""],
    ["imported.zxid", `0x${note.importedZxid.toString(16)}`],
  ]);
  disk.replaceFile(`${dataDir}/${DATA_NOTE_FILE}`, new TextEncoder().encode(text));
}

function readNote(disk: Disk, dataDir: string): DataNote | null {
  const bytes = disk.readAll(`${dataDir}/${DATA_NOTE_FILE}`);
  if (bytes === null) return null;
  const texts = parseProperties(new TextDecoder().decode(bytes));
  return { logDir: texts.get("data.log.dir") || null, importedZxid: Number(texts.get("imported.zxid")) || 0 };
}
