import { readFileSync } from "node:fs";
import { UsageError } from "../../core/model/errors.ts";
import { parsePropertiesFile } from "../../core/config/properties_file.ts";
import type { PropertiesFile } from "../../core/config/properties_file.ts";
import { systemReason } from "../../io/system/system_reason.ts";

/** `flag` is null for a positional argument. Throws UsageError if the file is unreadable, invalid or empty. */
export function readPropertiesFile(
  flag: string | null,
  path: string,
  prepared: (bytes: Buffer) => Buffer = (bytes) => bytes,
  mayBeEmpty = false,
): PropertiesFile {
  const named = flag === null ? path : `--${flag} ${path}`;
  let file: PropertiesFile;
  try {
    file = parsePropertiesFile(prepared(readFileSync(path)));
  } catch (error) {
    // The parser quotes the whole value, which may be a password.
    const reason = systemReason(error).replace(/(?<=escape) in ".*/s, ": write a backslash as \\\\");
    throw new UsageError(`${named}: ${reason}`, { cause: error });
  }
  if (file.properties.size > 0 || mayBeEmpty) return file;
  const otherwise = flag === null ? "leave it out" : `leave out --${flag}`;
  throw new UsageError(`${named}: it sets nothing: fill it, or ${otherwise}`);
}
