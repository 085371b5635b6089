import { readFileSync } from "node:fs";
import { UsageError } from "../../core/model/errors.ts";
import { textEncodingOf } from "../../core/model/text_encoding.ts";
import { systemReason } from "../../io/system/system_reason.ts";

/**
 * Reads a UTF-8 or UTF-16 file, with or without a byte-order mark. Throws UsageError, which for invalid UTF-8 names the
 * first bad line.
 */
export function readTextFile(flag: string, path: string): string {
  let bytes: Uint8Array;
  try {
    bytes = readFileSync(path);
  } catch (error) {
    throw new UsageError(`--${flag} ${path}: ${systemReason(error)}`, { cause: error });
  }
  const encoding = textEncodingOf(bytes)?.name ?? "UTF-8";
  const refuse = (what: string) => new UsageError(`--${flag} ${path}: ${what}: save it as text in UTF-8`);
  if (encoding === "UTF-32") throw refuse("it is UTF-32 text");
  if (encoding === "UTF-8" && bytes.includes(0)) throw refuse("it is no text");
  const decoder = new TextDecoder(encoding.toLowerCase() as "utf-8", { fatal: true });
  try {
    return decoder.decode(bytes);
  } catch {
    const isUtf8 = encoding === "UTF-8";
    throw refuse(isUtf8 ? `line ${firstBadLine(bytes)} is not UTF-8` : `it is broken ${encoding}`);
  }
}

function firstBadLine(bytes: Uint8Array): number {
  const lines = Buffer.from(bytes).toString("latin1").split("\n");
  const isBad = (line: string) => Buffer.from(line, "latin1").toString("utf8").includes("\ufffd");
  return lines.findIndex(isBad) + 1;
}
