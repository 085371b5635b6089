import type { StoreAddress } from "../../core/config/remote_settings.ts";
import type { Clock } from "../clock.ts";
import type { ObjectStore } from "../object_store.ts";
import type { Random } from "../random.ts";
import { FolderStore } from "./folder_store.ts";
import { S3Requests } from "./s3_requests.ts";
import type { Environment } from "./s3_requests.ts";
import { S3Store } from "./s3_store.ts";

/** Touches neither disk nor network. Throws UsageError. */
export function openObjects(
  address: StoreAddress,
  env: Environment,
  clock: Clock,
  random: Random,
): ObjectStore {
  if (address.kind === "folder") return new FolderStore(address.root, random);
  return new S3Store(address, new S3Requests(address, env, clock, random));
}
