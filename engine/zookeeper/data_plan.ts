/** Decides what a ZooKeeper server does with the data that it finds at startup. Performs no I/O. */
import { DataDirectoryError } from "../core/model/errors.ts";
import type { ZooConfig } from "./zoo_cfg.ts";

/** The file `millrace.properties` in `dataDir`. It outlives the folder `millrace`, which it describes. */
export interface DataNote {
  /** `dataLogDir`, if that is not `dataDir`. */
  readonly logDir: string | null;
  /** The last zxid in `version-2` at the import; 0 without one. */
  readonly importedZxid: number;
}

export const DATA_NOTE_FILE = "millrace.properties";

export interface FoundData {
  readonly note: DataNote | null;
  /** The last zxid in `version-2` now; 0 if there is none. */
  readonly version2Zxid: number;
  /** "unused": it is empty or imported, and has never had a leader. */
  readonly log: "none" | "unused" | "used";
  /** The lowest offset in the log's files. */
  readonly logStartOffset: number;
  /** A directory that the configuration does not name for the znodes, and that has or had them. */
  readonly otherLogDir: string | null;
  /** The directory is formatted, but the log's folder is gone. */
  readonly lacksFolder: boolean;
  /** ZooKeeper's file `initialize` allows one empty start in any case. */
  readonly hasInitializeFile: boolean;
}

/** "copy": start empty and replicate from a leader, without bootstrapping a quorum. */
export type DataPlan = "open" | "import" | "copy";

type Place = Pick<ZooConfig, "autocreates" | "dataDir" | "logDir" | "servers">;

/** Throws DataDirectoryError. */
export function planData(found: FoundData, { autocreates, dataDir, logDir, servers }: Place): DataPlan {
  const { log, note, otherLogDir, version2Zxid } = found;
  const own = `${logDir}/millrace`;
  const notePath = `${dataDir}/${DATA_NOTE_FILE}`;
  const importedZxid = note?.importedZxid ?? 0;
  const isChanged = version2Zxid !== 0 && version2Zxid !== importedZxid;
  if (log === "used") {
    // Earlier releases left no note. Their log begins just after the last zxid that they imported.
    if (!isChanged || (importedZxid === 0 && version2Zxid < found.logStartOffset)) return "open";
    throw refusal(
      `${dataDir}/version-2 ends at zxid 0x${version2Zxid.toString(16)}, unlike the import in ${own}: ` +
        "ZooKeeper has run since, or its data was copied here. To keep ZooKeeper's tree, move the folder " +
        "millrace away on every server. To keep Millrace's, move version-2 away",
    );
  }
  if (log === "none" && otherLogDir !== null) {
    throw refusal(
      `${own} has no znodes, but they were kept in ${otherLogDir}/millrace: restore the former dataLogDir, ` +
        `or move that folder. If it is lost, delete ${notePath}`,
    );
  }
  if (isChanged) return "import";
  if (found.lacksFolder && servers.size === 0 && !found.hasInitializeFile) {
    throw refusal(`${own} has lost its znodes: restore them. To start empty, create ${dataDir}/initialize`);
  }
  if (log === "unused" || found.hasInitializeFile || (note === null && autocreates)) return "open";
  if (servers.size > 0) return "copy";
  if (note === null) {
    throw refusal(`${own} has no znodes, and db.autocreate is false: to start empty, create ${dataDir}/initialize`);
  }
  const anew = version2Zxid === 0 ? "start empty" : "import the outdated version-2 again";
  throw refusal(`${own} has lost its znodes: mount its disk or restore a backup. To ${anew}, delete ${notePath}`);
}

function refusal(text: string): DataDirectoryError {
  return new DataDirectoryError("FOREIGN", text);
}
