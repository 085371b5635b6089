import { UsageError } from "../../core/model/errors.ts";
import { withProvidedValues } from "../../io/system/resolved_properties.ts";
import { registrySettings } from "../client/registry/registry_settings.ts";
import type { RegistrySettings } from "../client/registry/registry_settings.ts";
import { readPem } from "../../io/system/pem_file.ts";
import { inJavaSyntax } from "./client_file.ts";
import { readPropertiesFile } from "./properties_file.ts";

/** Combines the URL in `--FLAG` with the properties of a client file. Throws UsageError. */
export function registryOfFlag(
  flag: string,
  url: string | undefined,
  file: { readonly flag: string; readonly path: string } | null,
): RegistrySettings {
  const properties =
    file === null ? new Map<string, string>() : readPropertiesFile(file.flag, file.path, inJavaSyntax).properties;
  try {
    return registrySettings(url, withProvidedValues(properties), readPem);
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    throw new UsageError(`--${flag}: ${error.message}`, { cause: error });
  }
}
