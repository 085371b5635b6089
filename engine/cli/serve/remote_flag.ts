/** `serve --remote`. */
import { resolve } from "node:path";
import { BUCKET_NAME, FOLDER_ROOT, KEY_PREFIX, parseRemoteFlag } from "../../core/config/remote_settings.ts";
import { TIERING_CONFIG } from "../../core/config/tiering_config.ts";
import type { Logger } from "../../io/logger.ts";
import { checkLocalPath } from "../../tools/shell/local_path.ts";

/** The properties that the flag stands for. Throws UsageError. */
export function remoteProperties(text: string, logger: Logger): [name: string, value: string][] {
  const url = parseRemoteFlag(text);
  const on: [string, string] = [TIERING_CONFIG, "true"];
  if (url !== null) return [on, [FOLDER_ROOT, ""], [BUCKET_NAME, url.bucket], [KEY_PREFIX, url.prefix]];
  checkLocalPath("--remote ", text, (warning) => logger.warn(warning));
  return [on, [BUCKET_NAME, ""], [FOLDER_ROOT, resolve(text)]];
}
