import { existsSync, lstatSync } from "node:fs";
import { join } from "node:path";

/** The default output directory of `millrace secure`. */
export const SECURE_FOLDER = "secure";

/**
 * Finds the settings that `millrace secure` generated under the working directory; they apply without a flag. An
 * unreadable directory is assumed to contain them, so that a permission error cannot start an unsecured broker.
 */
export function securedSettings(side: "server" | "client"): string | undefined {
  const path = join(SECURE_FOLDER, `${side}.properties`);
  try {
    return lstatSync(path, { throwIfNoEntry: false }) === undefined ? undefined : path;
  } catch (error) {
    return (error as { code?: string }).code === "EACCES" && existsSync(SECURE_FOLDER) ? path : undefined;
  }
}
