import { UsageError } from "../core/model/errors.ts";
import { systemDisk } from "../io/system/disk_system.ts";

/** A single letter is a drive on Windows. SQLite's clients also write `file:` and `sqlite:` without slashes. */
const URL_START = /^(?:[a-z][a-z0-9+.:-]+:\/\/|file:|sqlite3?:)/i;

/**
 * Throws UsageError for what other databases take in place of a path, because it would become a local directory of that
 * name. One that exists still opens.
 */
export function requireLocalPath(dir: string): void {
  // Only the scheme is quoted, because the rest may have a password.
  const scheme = URL_START.exec(dir)?.[0];
  if ((scheme === undefined && dir !== ":memory:") || systemDisk({ readOnly: true }).exists(dir)) return;
  if (scheme === undefined) {
    throw new UsageError('":memory:": there is no in-memory mode. Use a temporary directory and flush: "os"');
  }
  const advice = /^file:/i.test(scheme)
    ? "convert it with fileURLToPath"
    : "for a server, call `connect` with a kafka:// URL";
  throw new UsageError(`"${scheme}..." is a URL: give the path of a local directory; ${advice}`);
}
