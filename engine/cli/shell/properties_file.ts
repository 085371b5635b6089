import { readFileSync } from "node:fs";
import { UsageError } from "../../core/model/errors.ts";
import { parsePropertiesFile } from "../../core/config/properties_file.ts";
import type { PropertiesFile } from "../../core/config/properties_file.ts";
import { systemReason } from "./system_reason.ts";

/** The properties file that a flag names. Throws UsageError, also when there is no property in it. */
export function readPropertiesFile(
  flag: string,
  path: string,
  prepared: (bytes: Buffer) => Buffer = (bytes) => bytes,
): PropertiesFile {
  let file: PropertiesFile;
  try {
    file = parsePropertiesFile(prepared(readFileSync(path)));
  } catch (error) {
    // The parser quotes the whole value, which may be a password.
    const reason = systemReason(error).replace(/(?<=escape) in ".*/s, ": write a backslash as \\\\");
    throw new UsageError(`--${flag} ${path}: ${reason}`, { cause: error });
  }
  if (file.properties.size > 0) return file;
  throw new UsageError(`--${flag} ${path}: it sets nothing: fill it, or leave out --${flag}`);
}
