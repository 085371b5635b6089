/**
 * Locks the file that this process has inherited as descriptor 3, for nodejs/file_lock.ts.
 * It prints "true", "false" or the system's error code.
 */
import { NativeError } from "../errno.ts";
import { setFileLock } from "./file_lock.ts";

try {
  process.stdout.write(String(setFileLock(3)));
} catch (error) {
  if (!(error instanceof NativeError)) throw error;
  process.stdout.write(error.code);
}
