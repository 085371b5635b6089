/** Reads the file of `--command-config`, written for Kafka's Java client or for librdkafka. */
import { planClient } from "../client/client_properties.ts";
import { plannedSecurity } from "../client/planned_security.ts";
import type { ClientSecurity } from "../../cluster/client/client_security.ts";
import { LITERAL_PROPERTIES } from "../client/librdkafka_properties.ts";
import { withProvidedValues } from "../../io/system/resolved_properties.ts";
import { UsageError } from "../../core/model/errors.ts";
import { formatProperties } from "../../core/config/properties.ts";
import { misreadingText } from "../../core/config/properties_file.ts";
import { readPropertiesFile } from "./properties_file.ts";

export interface ClientFile {
  readonly security: ClientSecurity;
  /** The bootstrap servers from the command line, or else from the file. */
  readonly servers: string | undefined;
}

/** Throws UsageError. Warnings come first, because one of them may explain the error. */
export function readClientFile(
  path: string,
  namedServers: string | undefined,
  warn: (text: string) => void,
): ClientFile {
  return clientFileOf(`--command-config ${path}`, readClientProperties(path, warn, false), namedServers, warn);
}

/** Kafka's scripts accept a file that sets nothing, and images ship such files. Throws UsageError. */
export function readClientProperties(
  path: string,
  warn: (text: string) => void,
  mayBeEmpty = true,
): ReadonlyMap<string, string> {
  const { misreadings, properties } = readPropertiesFile("command-config", path, inJavaSyntax, mayBeEmpty);
  for (const one of misreadings) warn(`--command-config ${path}: ${misreadingText(one)}`);
  return properties;
}

/** `place` says in messages where the properties come from. Throws UsageError. */
export function clientFileOf(
  place: string,
  properties: ReadonlyMap<string, string>,
  namedServers: string | undefined,
  warn: (text: string) => void,
): ClientFile {
  try {
    const plan = planClient(withProvidedValues(properties), namedServers);
    for (const text of plan.warnings) warn(`${place}: ${text}`);
    return { security: plannedSecurity(plan), servers: plan.servers };
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    throw new UsageError(`${place}: ${error.message}`, { cause: error });
  }
}

/** Strips byte-order marks, including those inside concatenated files, and escapes librdkafka's literal values. */
export function inJavaSyntax(bytes: Buffer): Buffer {
  const text = bytes
    .toString("latin1")
    .replace(/^\u00ef\u00bb\u00bf/gm, "")
    .replace(/^[ \t]*([a-z.]+)[ \t]*=(.*)$/gm, (line, name: string, value: string) => {
      if (!LITERAL_PROPERTIES.includes(name)) return line;
      return formatProperties([[name, Buffer.from(value, "latin1").toString().trim()]]).replace(/\n$/, "");
    });
  return Buffer.from(text, "latin1");
}
