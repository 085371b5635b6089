import { existsSync, lstatSync } from "node:fs";
import { join } from "node:path";

/** Where `millrace secure` puts its files unless it is told another place. */
export const SECURE_FOLDER = "secure";

/**
 * The settings that `millrace secure` has made below the working directory, which need no flag. A folder
 * that this user may not look into counts as having them: a broker must not start open for that reason.
 */
export function securedSettings(side: "server" | "client"): string | undefined {
  const path = join(SECURE_FOLDER, `${side}.properties`);
  try {
    return lstatSync(path, { throwIfNoEntry: false }) === undefined ? undefined : path;
  } catch (error) {
    return (error as { code?: string }).code === "EACCES" && existsSync(SECURE_FOLDER) ? path : undefined;
  }
}
