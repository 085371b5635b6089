/** For ZooKeeper's authentication and schema GUIDs, which prescribe them. */
import { digest } from "../../../native/builtins.ts";

export function md5(message: string | Uint8Array): Buffer {
  return digest("md5", message);
}

export function sha1(message: string | Uint8Array): Buffer {
  return digest("sha1", message);
}
