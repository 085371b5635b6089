import { readFileSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { UsageError } from "../../core/model/errors.ts";
import { systemReason } from "./system_reason.ts";

/** The CAs may also be a directory of files, as OpenSSL keeps them. */
export function readPem(name: string, path: string): string {
  let text: string;
  try {
    const isDirectory = name === "ssl.ca.location" && statSync(path).isDirectory();
    text = (isDirectory ? filesIn(path) : [path]).map((file) => readFileSync(file, "latin1")).join("\n");
  } catch (error) {
    throw new UsageError(`${name}=${path}: ${systemReason(error)}`, { cause: error });
  }
  // An empty text would count as not set, and the system's CAs would be trusted.
  if (!text.includes("-----BEGIN ")) throw new UsageError(`${name}=${path}: it holds no PEM text`);
  return text;
}

/** Lists only the files named by subject hash, because OpenSSL trusts no others. */
function filesIn(dir: string): string[] {
  const names = readdirSync(dir).filter((name) => /^[\da-f]{8}\.\d+$/.test(name));
  if (names.length === 0) throw new Error("name a file, or run `openssl rehash` on this directory");
  return names
    .map((name) => join(dir, name))
    .filter((path) => statSync(path, { throwIfNoEntry: false })?.isFile() === true);
}
