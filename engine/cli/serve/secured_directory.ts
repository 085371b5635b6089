/** An empty file marks a data directory as secured, so that a start without its settings does not open it to all. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import { isSecured } from "../../core/config/secured.ts";
import { UsageError } from "../../core/model/errors.ts";
import { systemDisk } from "../../io/system/disk_system.ts";
import { META_PROPERTIES_FILE } from "../../storage/directory/meta_properties.ts";
import { DEFAULT_DIRECTORY, SECURED_FILE } from "../../storage/log/directory_names.ts";
import { systemReason } from "../../io/system/system_reason.ts";

/** Does nothing before the directory is formatted. A failure only warns: a full disk must not prevent a start. */
export function markSecured(dir: string, warn: (text: string) => void): void {
  const path = join(dir, SECURED_FILE);
  if (existsSync(path) || !existsSync(join(dir, META_PROPERTIES_FILE))) return;
  try {
    systemDisk({ readOnly: false }).replaceFile(path, new Uint8Array(0));
  } catch (error) {
    warn(`${path} cannot be written: ${systemReason(error)}`);
  }
}

/** Throws UsageError if `config` would serve a secured directory without security. */
export function refuseUnsecured(config: BrokerConfig): void {
  const dir = config.dataDirectory ?? DEFAULT_DIRECTORY;
  const path = join(dir, SECURED_FILE);
  if (isSecured(config) || !existsSync(path)) return;
  throw new UsageError(
    `${dir} is secured, but these settings have no TLS, SASL or ACLs: name its server.properties with --config, ` +
      `or delete ${path} to serve it to everybody`,
  );
}
