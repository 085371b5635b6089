/** The package `lmdb`. */
import { join } from "node:path";
import { installPeers } from "../npm_peer.ts";

const LMDB_VERSION = "3.5.9";

/** As much of it as the benchmark uses. */
export interface Lmdb {
  open(options: Readonly<Record<string, unknown>>): {
    put(key: number, value: Uint8Array): Promise<boolean>;
    transactionSync(action: () => void): void;
    getRange(options: object): Iterable<{ readonly value: Uint8Array }>;
    close(): Promise<void>;
  };
}

export async function loadLmdb(): Promise<Lmdb> {
  return (await import(join(installPeers({ lmdb: LMDB_VERSION }), "lmdb"))) as Lmdb;
}
