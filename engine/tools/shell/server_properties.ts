/** Builds a broker configuration from the properties passed to a command. */
import { existsSync } from "node:fs";
import { didYouMean } from "../../core/base/spelling.ts";
import { resolveProperties } from "../../io/system/resolved_properties.ts";
import { parseBrokerConfig } from "../../core/config/broker_config.ts";
import type { BrokerConfig, ParsedBrokerConfig } from "../../core/config/broker_config.ts";
import { knownBrokerConfigs } from "../../core/config/broker_config_table.ts";
import { UsageError } from "../../core/model/errors.ts";
import { checkLocalPath } from "./local_path.ts";
import { readPropertiesFile } from "./properties_file.ts";

type Texts = ReadonlyMap<string, string>;

/** The configuration in the file of `--config`. Throws UsageError. */
export function readServerConfig(path: string): BrokerConfig {
  const { config, problems } = parseServerProperties(readPropertiesFile("config", path).properties);
  if (config === null) throw new UsageError(`--config ${path}: ${problems.join("; ")}`);
  return config;
}

/** Throws UsageError for a value that a config provider does not have. */
export function parseServerProperties(properties: Texts): ParsedBrokerConfig {
  return parseBrokerConfig(resolveProperties(properties));
}

/** Returns log fields for an unknown property. An implausible name is redacted, as it may be a line of a secret. */
export function unknownProperty(name: string): { readonly hint: string; readonly name: string } {
  const hint = didYouMean(name, knownBrokerConfigs().keys());
  const isName = hint !== "" || /^\W+$|^[a-z]+$|^[\w-]+(\.[\w-]+)+$|^[A-Z]+(_[A-Z]+)+$/.test(name);
  return { hint, name: isName ? name : "(not shown: it may be part of a secret)" };
}

/** Syntax that a shell strips but a properties file treats as part of the value. */
const KEPT_SYNTAX: readonly (readonly [pattern: RegExp, advice: string])[] = [
  [/\s#/, "a comment needs a line of its own"],
  [/^["']|["']$/, "quotes are part of the name: leave them out"],
];

/**
 * Refuses to create a data directory whose name was written for a shell: the node would come up as a new,
 * empty cluster. One that exists is used, with a warning. Throws UsageError.
 */
export function checkDirectoryNames(directories: readonly string[], warn: (text: string) => void): void {
  for (const dir of directories) {
    checkLocalPath("data directory ", dir, warn);
    const advice = KEPT_SYNTAX.find(([pattern]) => pattern.test(dir))?.[1];
    if (advice === undefined) continue;
    const text = `data directory ${dir}: ${advice}`;
    if (!existsSync(dir)) throw new UsageError(`${text}; if that name is meant, create the folder first`);
    warn(text);
  }
}
