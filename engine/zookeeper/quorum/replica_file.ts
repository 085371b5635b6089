/** The identity of a znode replica in a quorum with dynamic voters. */
import type { Uuid } from "../../core/base/uuid.ts";
import { formatProperties, parseProperties } from "../../core/config/properties.ts";
import { DataDirectoryError } from "../../core/model/errors.ts";
import type { Disk } from "../../io/disk.ts";
import { ZNODE_REPLICA_FILE } from "../../storage/log/directory_names.ts";

export interface ZnodeReplica {
  /** Identifies the folder, not the data directory: a node that lost only the folder must not vote as before. */
  readonly directoryId: Uuid;
  /** Null: the cluster has not named its tree yet. */
  readonly treeId: string | null;
  /** It is the only voter until the log names others. */
  readonly isFounder: boolean;
}

export function writeReplica(disk: Disk, folder: string, replica: ZnodeReplica): void {
  const text = formatProperties([
    ["directory.id", replica.directoryId],
    ["tree.id", replica.treeId ?? ""],
    ["founder", String(replica.isFounder)],
  ]);
  disk.replaceFile(`${folder}/${ZNODE_REPLICA_FILE}`, new TextEncoder().encode(text));
}

/** Null: there is none. Throws DataDirectoryError. */
export function readReplica(disk: Disk, folder: string): ZnodeReplica | null {
  const path = `${folder}/${ZNODE_REPLICA_FILE}`;
  const bytes = disk.readAll(path);
  if (bytes === null) return null;
  const texts = parseProperties(new TextDecoder().decode(bytes));
  const [directoryId = "", treeId, founder] = ["directory.id", "tree.id", "founder"].map((key) => texts.get(key));
  if (!/^[\w-]{22}$/.test(directoryId) || treeId === undefined || (founder !== "true" && founder !== "false")) {
    const advice = `delete ${folder} if other nodes have the znodes, or restore a backup`;
    throw new DataDirectoryError("DAMAGED", `${path} is damaged: ${advice}`);
  }
  return { directoryId: directoryId as Uuid, treeId: treeId || null, isFounder: founder === "true" };
}
