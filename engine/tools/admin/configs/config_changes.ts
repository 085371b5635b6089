import { UsageError } from "../../../core/model/errors.ts";
import { misreadingText } from "../../../core/config/properties_file.ts";
import type { Flags, Terminal } from "../../shell/command.ts";
import { readPropertiesFile } from "../../shell/properties_file.ts";

export interface ConfigChanges {
  readonly set: ReadonlyMap<string, string>;
  readonly remove: readonly string[];
}

/** `--add-config`, `--add-config-file` and `--delete-config`. Throws UsageError. */
export function changesOf(flags: Flags, terminal: Terminal): ConfigChanges {
  const set = new Map<string, string>();
  const file = flags.text("add-config-file");
  if (file !== undefined) {
    const { misreadings, properties } = readPropertiesFile("add-config-file", file);
    for (const one of misreadings) terminal.error(`millrace: ${file}: ${misreadingText(one)}\n`);
    for (const [key, value] of properties) set.set(key, value);
  }
  for (const text of flags.list("add-config")) {
    for (const [key, value] of parsePairs(text)) set.set(key, value);
  }
  const remove = flags
    .list("delete-config")
    .flatMap((text) => text.split(","))
    .map((name) => name.trim())
    .filter((name) => name !== "");
  if (set.size === 0 && remove.length === 0) {
    throw new UsageError("nothing to alter: give --add-config KEY=VALUE or --delete-config KEY");
  }
  const both = remove.find((name) => set.has(name));
  if (both !== undefined) throw new UsageError(`${both} is both added and deleted`);
  return { set, remove };
}

/** `a=1,b=[2,3]`: a value with commas stands in square brackets. */
export function parsePairs(text: string): Map<string, string> {
  const pairs = new Map<string, string>();
  const pattern = /\s*([^=,\s]+)\s*=\s*(?:\[([^\]]*)\]|([^,]*))\s*(,|$)/y;
  while (pattern.lastIndex < text.length) {
    const at = pattern.lastIndex;
    const match = pattern.exec(text);
    if (match === null) {
      throw new UsageError(`--add-config ${text.slice(at)}: write it as KEY=VALUE or KEY=[VALUE,VALUE]`);
    }
    pairs.set(match[1]!, match[2] ?? match[3]!.trim());
  }
  return pairs;
}
