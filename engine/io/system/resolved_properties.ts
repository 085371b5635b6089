/** Resolves the machine-dependent parts of a server.properties before it is validated. */
import { existsSync, readFileSync, realpathSync } from "node:fs";
import { hostname } from "node:os";
import { join, resolve, sep } from "node:path";
import { placeholdersReplaced, readProviders } from "../../core/config/config_providers.ts";
import type { Provider } from "../../core/config/config_providers.ts";
import { UsageError } from "../../core/model/errors.ts";
import { parseProperties } from "../../core/config/properties.ts";

type Texts = ReadonlyMap<string, string>;

/** Throws UsageError, which names properties and files and holds no value. */
export function resolveProperties(properties: Texts): Map<string, string> {
  const resolved = withProvidedValues(properties);
  const advertised = resolved.get("advertised.listeners");
  // To Kafka, an advertised listener without a host has the machine's name.
  if (advertised?.includes("://:") === true) {
    resolved.set("advertised.listeners", advertised.replace(/:\/\/:(?=\d)/g, `://${hostname()}:`));
  }
  return resolved;
}

/** Each `${provider:path:key}` replaced, as Kafka's `config.providers` do. Throws UsageError. */
export function withProvidedValues(properties: Texts): Map<string, string> {
  if (!properties.has("config.providers")) return new Map(properties);
  const providers = readProviders(properties);
  const own = [...properties].filter(([name]) => !name.startsWith("config.providers."));
  return new Map(
    own.map(([name, text]) => {
      const replaced = placeholdersReplaced(text, [...providers.keys()], (provider, path, key) => {
        try {
          return lookUp(providers.get(provider)!, path, key);
        } catch (error) {
          const { code = "malformed", message } = error as { code?: string; message: string };
          const reason = error instanceof UsageError ? message : `${path} cannot be read (${code})`;
          throw new UsageError(`${name}: config provider ${provider}: ${reason}`, { cause: error });
        }
      });
      return [name, replaced];
    }),
  );
}

function lookUp({ allowedPaths, allowedVariables, kind }: Provider, path: string, key: string): string {
  if (kind === "environment") {
    if (!allowedVariables.test(key)) throw new UsageError(`${key} does not match its allowlist.pattern`);
    return found(process.env[key], `the environment has no variable ${key}`);
  }
  if (kind === "directory" && key.includes(sep)) throw new UsageError(`${key} is not a file name`);
  // The path that is checked is the one that is read, or a symbolic link could lead out of the allowed ones.
  const target = allowedPaths === null ? path : realPathOf(path);
  const isInside = (allowed: string) => join(target, sep).startsWith(join(realPathOf(allowed), sep));
  if (allowedPaths?.some(isInside) === false) throw new UsageError(`${path} is outside its allowed.paths`);
  if (kind === "directory") return readFileSync(join(target, key), "utf8");
  const text = readFileSync(target, "utf8").replace(/^\ufeff/, "");
  return found(parseProperties(text).get(key), `${path} has no property ${key}`);
}

function realPathOf(path: string): string {
  const absolute = resolve(path);
  return existsSync(absolute) ? realpathSync(absolute) : absolute;
}

/** Throws for a missing value. Kafka would keep the placeholder and use it as the password. */
function found(value: string | undefined, otherwise: string): string {
  if (value === undefined) throw new UsageError(otherwise);
  return value;
}
