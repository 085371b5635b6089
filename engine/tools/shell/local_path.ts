import { existsSync } from "node:fs";
import { normalize, resolve } from "node:path";
import { UsageError } from "../../core/model/errors.ts";

const URL_START = /^[A-Za-z][A-Za-z\d+.-]*:\/\//;
/** Matches the remote path syntax of scp and rsync. */
const REMOTE_START = /^[\w.-]+@[\w.-]+:|^[A-Za-z][\w.-]+:\//;
const SHELL_SYNTAX = /^~[\w-]*(?=\/|$)|\$\{[A-Za-z_]\w*\}|(?<=^|\/)\$[A-Za-z_]\w*/;

/**
 * Throws UsageError for a path that is probably not meant to be local. An existing path only causes a warning, unless
 * it is a URL: a backup there would be mistaken for a remote copy. `label` precedes the path in messages.
 */
export function checkLocalPath(label: string, path: string, warn: (text: string) => void): void {
  const isUrl = URL_START.test(path);
  const doubt = isUrl ? urlDoubt(path) : otherDoubt(path);
  if (doubt === null) return;
  const exists = existsSync(path);
  if (exists && !isUrl) return warn(`${label}${path}: ${doubt.what}: using ${resolve(path)}`);
  const literal = exists ? `; the local one of that name is ./${normalize(path)}` : "";
  throw new UsageError(`${label}${path}: ${doubt.what}: ${doubt.advice}${literal}`);
}

interface Doubt {
  readonly what: string;
  readonly advice: string;
}

const ONLY_LOCAL = "give a local path, and mount the storage there or copy the files with its own tool";

function urlDoubt(url: string): Doubt {
  const path = /^file:\/\/(\/.*)/i.exec(url)?.[1]?.replaceAll("%20", " ");
  return { what: "it is a URL", advice: path === undefined ? ONLY_LOCAL : `write ${path}` };
}

function otherDoubt(path: string): Doubt | null {
  if (REMOTE_START.test(path)) return { what: "it looks like a path on another machine", advice: ONLY_LOCAL };
  const syntax = SHELL_SYNTAX.exec(path)?.[0];
  if (syntax === undefined) return null;
  return { what: `${syntax} was not expanded`, advice: "write the full path, as only a shell expands that" };
}
