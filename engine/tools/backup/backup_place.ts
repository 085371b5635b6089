/** Where backups are kept: a folder, or a bucket. Keys are relative paths. */
export interface BackupPlace {
  /** The location as shown in messages. */
  readonly name: string;
  /** Excludes concurrent backups. Rejects with UsageError. */
  lock(): Promise<BackupLock>;
  /** The keys of all files below `folder`. */
  list(folder: "manifests" | "chunks"): Promise<string[]>;
  /** Resolves to -1 if the file does not exist. */
  sizeOf(key: string): Promise<number>;
  read(key: string): Promise<Uint8Array | null>;
  /** Resolves to false if these bytes are already stored. They need not be durable before `commit`. */
  add(key: string, bytes: Uint8Array): Promise<boolean>;
  /** Makes all added files durable, then writes this file durably. */
  commit(key: string, bytes: Uint8Array): Promise<void>;
  remove(keys: readonly string[]): Promise<void>;
  /** Makes the removal of manifests durable. */
  syncRemovals(): Promise<void>;
  close(): void;
}

export interface BackupLock {
  release(): Promise<void>;
}
