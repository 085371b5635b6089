/** The environment variables and files that a node reads its settings from at startup. */
import { accessSync, existsSync, readFileSync, readdirSync } from "node:fs";
import type { Variables } from "../../core/config/jvm_options.ts";
import { META_PROPERTIES_FILE } from "../../storage/directory/meta_properties.ts";
import { DEFAULT_DIRECTORY } from "../../storage/log/directory_names.ts";

export interface HostEnvironment {
  readonly variables: Variables;
  readonly exists: (path: string) => boolean;
  /** Returns null if the file is missing or unreadable. */
  readonly readText: (path: string) => string | null;
  /** Empty if the directory is missing or unreadable. */
  readonly list: (path: string) => readonly string[];
}

export function systemEnvironment(): HostEnvironment {
  const host = { variables: process.env, exists: existsSync, readText: textOrNull, list: namesIn };
  return isInImage(host) ? { ...host, exists: mayExist } : host;
}

/** A mounted folder that this user cannot enter may hold the settings or the data, so it does not count as empty. */
function mayExist(path: string): boolean {
  try {
    accessSync(path);
    return true;
  } catch (error) {
    return path.startsWith("/") && (error as { code?: string }).code === "EACCES";
  }
}

/**
 * In Millrace's image, whatever is at another image's paths was mounted for this process. On other machines
 * it belongs to another installation.
 */
export function isInImage({ variables }: HostEnvironment): boolean {
  return variables["MILLRACE_DEFAULT_LOG_DIRS"] !== undefined;
}

/** The address that ports listen on by default in the image, where loopback is out of everyone's reach. */
export function imageHost({ variables }: HostEnvironment): string | undefined {
  return variables["MILLRACE_DEFAULT_HOST"] || undefined;
}

/** A node that keeps its data below the working directory must not start empty in the image's volume. */
export function hasDataHere(host: HostEnvironment): boolean {
  return host.exists(`${DEFAULT_DIRECTORY}/${META_PROPERTIES_FILE}`);
}

export function textOrNull(path: string): string | null {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return null; // the caller says which file it needs
  }
}

function namesIn(path: string): string[] {
  try {
    return readdirSync(path);
  } catch {
    return []; // callers probe directories that most machines lack
  }
}
