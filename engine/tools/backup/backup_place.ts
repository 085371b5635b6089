/** Where backups are kept: a folder, or a bucket. Keys are relative paths. */
export interface BackupPlace {
  /** For messages. */
  readonly name: string;
  /** Keeps other backups out. Rejects with UsageError. */
  lock(): Promise<BackupLock>;
  /** The keys of all files below `folder`. */
  list(folder: "manifests" | "chunks"): Promise<string[]>;
  /** -1: there is none. */
  sizeOf(key: string): Promise<number>;
  read(key: string): Promise<Uint8Array | null>;
  /** Resolves to false if it has these bytes already. They need not be durable before `commit`. */
  add(key: string, bytes: Uint8Array): Promise<boolean>;
  /** All that was added is durable, and then this file. */
  commit(key: string, bytes: Uint8Array): Promise<void>;
  remove(keys: readonly string[]): Promise<void>;
  /** Removed manifests stay removed. */
  settleRemovals(): Promise<void>;
  close(): void;
}

export interface BackupLock {
  release(): Promise<void>;
}
