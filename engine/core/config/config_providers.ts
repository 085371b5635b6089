/** Implements Kafka's `config.providers`, which resolve placeholders in a properties file. */
import { UsageError } from "../model/errors.ts";
import { translateJavaRegex } from "./java_regex.ts";

export interface Provider {
  readonly kind: "file" | "directory" | "environment";
  /** Null allows any path. */
  readonly allowedPaths: readonly string[] | null;
  readonly allowedVariables: RegExp;
}

const PACKAGE = "org.apache.kafka.common.config.provider";
const KINDS: ReadonlyMap<string, Provider["kind"]> = new Map([
  [`${PACKAGE}.FileConfigProvider`, "file"],
  [`${PACKAGE}.DirectoryConfigProvider`, "directory"],
  [`${PACKAGE}.EnvVarConfigProvider`, "environment"],
]);

/** `${provider:key}` or `${provider:path:key}`. */
const PLACEHOLDER = /\$\{([^}:]{1,255}):(?:([^}:]{0,4096}):)?([^}]{0,4096})\}/g;

/** Returns the configured providers by name. Throws UsageError. */
export function readProviders(properties: ReadonlyMap<string, string>): Map<string, Provider> {
  return new Map(
    listOf(properties.get("config.providers")).map((name) => {
      const prefix = `config.providers.${name}.`;
      const kind = KINDS.get(properties.get(`${prefix}class`)?.trim() ?? "");
      if (kind === undefined) {
        throw new UsageError(`${prefix}class: set it to one of ${[...KINDS.keys()].join(", ")}`);
      }
      const parameter = `${prefix}param.${kind === "environment" ? "allowlist.pattern" : "allowed.paths"}`;
      const other = [...properties.keys()].find(
        (key) => key.startsWith(prefix) && key !== `${prefix}class` && key !== parameter,
      );
      if (other !== undefined) throw new UsageError(`${other}: this provider has only ${parameter}`);
      const limit = properties.get(parameter)?.trim();
      const pattern = translateJavaRegex((kind === "environment" ? limit : undefined) ?? ".*");
      if (typeof pattern === "string") throw new UsageError(`${parameter}: ${pattern}`);
      const allowedVariables = new RegExp(`^(?:${pattern.source})$`, "v");
      return [name, { kind, allowedPaths: limit ? listOf(limit) : null, allowedVariables }];
    }),
  );
}

/** Placeholders of other providers stay as they are. */
export function placeholdersReplaced(
  text: string,
  providers: readonly string[],
  lookUp: (provider: string, path: string, key: string) => string,
): string {
  return text.replace(PLACEHOLDER, (whole, provider: string, path: string | undefined, key: string) =>
    providers.includes(provider) ? lookUp(provider, path ?? "", key) : whole,
  );
}

/** The providers that `text` refers to. */
export function providersNamedIn(text: string): string[] {
  return text.includes("${") ? Array.from(text.matchAll(PLACEHOLDER), (match) => match[1]!) : [];
}

export function listOf(text: string | null | undefined): string[] {
  return (text ?? "")
    .split(",")
    .map((part) => part.trim())
    .filter((part) => part !== "");
}
