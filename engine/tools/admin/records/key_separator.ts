import { UsageError } from "../../../core/model/errors.ts";
import type { Flags } from "../../shell/command.ts";

const SEPARATOR = "key.separator";
const SEPARATOR_DEFAULT = "\t";

/**
 * What stands between key and value: `--key-separator`, or the properties of Kafka's console tools for it, of
 * which `switchName` says whether there are keys. Null: no keys. Throws UsageError for other properties.
 */
export function keySeparator(flags: Flags, switchName: string, lists: readonly string[]): string | null {
  const properties = new Map(lists.flatMap((list) => [...flags.pairs(list)]));
  for (const name of properties.keys()) {
    if (name === SEPARATOR || name === switchName) continue;
    throw new UsageError(`property ${name}: only ${switchName} and ${SEPARATOR} are taken`);
  }
  const hasKeys = properties.get(switchName)?.toLowerCase() === "true";
  const property = hasKeys ? properties.get(SEPARATOR) ?? SEPARATOR_DEFAULT : null;
  const given = flags.text("key-separator") ?? property;
  return given === null ? null : meantBy(given);
}

const MEANT: Readonly<Record<string, string>> = { t: "\t", n: "\n", r: "\r", 0: "\0" };

/**
 * A shell leaves `\t` in quotes as two characters, and whoever types them means a tab. Likewise `\n`, `\r`,
 * `\0`, `\xHH` and `\uHHHH`; a second backslash before them keeps them as they are.
 */
function meantBy(text: string): string {
  return text.replace(/\\(\\?)([tnr0]|x[\da-f]{2}|u[\da-f]{4})/gi, (_all, kept: string, code: string) => {
    if (kept !== "") return `\\${code}`;
    return MEANT[code.toLowerCase()] ?? String.fromCharCode(Number.parseInt(code.slice(1), 16));
  });
}
