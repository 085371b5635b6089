/** `millrace.remote` in the first data directory: what a node remembers of the store that it may write to. */
import type { Uuid } from "../../../core/base/uuid.ts";
import type { StoreAddress } from "../../../core/config/remote_settings.ts";
import type { Disk } from "../../../io/disk.ts";
import { META_PROPERTIES_FILE } from "../../../storage/directory/meta_properties.ts";
import { REMOTE_OWNER_FILE } from "../../../storage/log/directory_names.ts";
import type { OwnerMarker } from "./store_notes.ts";
import { parseJsonObject } from "../../../core/base/json_object.ts";

export interface StoreLocation {
  /** Without credentials. */
  readonly address: StoreAddress;
  readonly keyPrefix: string;
}

export interface OwnerFile {
  /** `directoryIdentity` when the file was written. It differs in a copy. */
  readonly directory: string;
  readonly storeId: Uuid | null;
  /** The latest claims of this cluster. They prove ownership after the catalog was lost. */
  readonly claims: readonly Uuid[];
  /** The store's marker when the file was written. */
  readonly marker?: OwnerMarker | undefined;
  readonly location: StoreLocation | null;
}

/** Matches no directory. */
export const RESTORED_OWNER: OwnerFile = { directory: "restored", storeId: null, claims: [], location: null };

/** The path distinguishes a snapshot that is mounted elsewhere, which has the same inodes. */
export function directoryIdentity(disk: Disk, dir: string): string {
  return `${disk.identityOf(`${dir}/${META_PROPERTIES_FILE}`)} ${disk.realPath(dir)}`;
}

/** A damaged file proves nothing. Throws DiskFault. */
export function readOwnerFile(disk: Disk, dir: string): OwnerFile | null {
  const bytes = disk.readAll(`${dir}/${REMOTE_OWNER_FILE}`);
  if (bytes === null) return null;
  const found = parseJsonObject(bytes);
  return Array.isArray(found?.["claims"]) ? { ...RESTORED_OWNER, ...found } : RESTORED_OWNER;
}

/** Rejects with DiskFault. */
export function writeOwnerFile(disk: Disk, dir: string, file: OwnerFile): Promise<void> {
  return disk.replaceFileLater(`${dir}/${REMOTE_OWNER_FILE}`, Buffer.from(`${JSON.stringify(file)}\n`));
}

export function locationOf({ address, keyPrefix }: StoreLocation): StoreLocation {
  return { address: address.kind === "s3" ? { ...address, credentials: null } : address, keyPrefix };
}

export function locationText({ address, keyPrefix }: StoreLocation): string {
  return `${address.kind === "s3" ? `s3://${address.name}` : address.root}/${keyPrefix}`;
}
