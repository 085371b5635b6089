import { didYouMean } from "../../core/base/spelling.ts";
import type { Flags, Terminal } from "../../tools/shell/command.ts";
import { warningLine } from "../../tools/shell/error_line.ts";
import { readPropertiesFile } from "../../tools/shell/properties_file.ts";

export type ToolProperties = ReadonlyMap<string, string>;

/** Reads `--reader-config` and `--reader-property`, or the same for the formatter. */
export function toolProperties(
  flags: Flags,
  tool: "reader" | "formatter",
  known: readonly string[],
  terminal: Terminal,
): ToolProperties {
  const path = flags.text(`${tool}-config`);
  const inFile = path === undefined ? [] : readPropertiesFile(`${tool}-config`, path).properties;
  const properties = new Map([...inFile, ...flags.pairs(`${tool}-property`)]);
  for (const name of properties.keys()) {
    // Kafka skips these too, so a script that works there may have them.
    if (!known.includes(name))
      terminal.error(warningLine(`unknown ${tool} property ${name}${didYouMean(name, known)}`));
  }
  return properties;
}

export function isTrue(properties: ToolProperties, name: string, otherwise = false): boolean {
  return (properties.get(name)?.trim().toLowerCase() ?? String(otherwise)) === "true";
}
