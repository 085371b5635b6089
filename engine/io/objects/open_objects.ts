import { resolve } from "node:path";
import type { StoreAddress } from "../../core/config/remote_settings.ts";
import type { Clock } from "../clock.ts";
import type { ObjectStore } from "../object_store.ts";
import type { Random } from "../random.ts";
import { FolderStore } from "./folder_store.ts";
import { S3Requests } from "./s3_requests.ts";
import { S3Store } from "./s3_store.ts";
import type { Environment } from "./s3_values.ts";
import { readCaBundle } from "./trusted_fetch.ts";

/** Plain data that opens the same store on any thread, and at any later time. */
export interface StoreSetup {
  readonly address: StoreAddress;
  readonly env: Environment;
  /** The certificates of AWS_CA_BUNDLE. */
  readonly ca: string[] | null;
}

/** Takes the working directory and the environment as they are now. Throws UsageError. */
export function storeSetup(address: StoreAddress): StoreSetup {
  if (address.kind === "folder") return { address: { ...address, root: resolve(address.root) }, env: {}, ca: null };
  const credentialsFile = address.credentialsFile && resolve(address.credentialsFile);
  return { address: { ...address, credentialsFile }, env: { ...process.env }, ca: readCaBundle(process.env) };
}

/** Touches neither disk nor network. Throws UsageError. */
export function openObjects({ address, ca, env }: StoreSetup, clock: Clock, random: Random): ObjectStore {
  if (address.kind === "folder") return new FolderStore(address.root, random);
  return new S3Store(address, new S3Requests(address, env, clock, random, ca));
}
