/** Settings handling shared by `zookeeper` and `serve --zookeeper-port`. */
import type { Logger } from "../../io/logger.ts";
import type { ZooService } from "../../zookeeper/zoo_cfg.ts";

/** These apply when the server does not run from a ZooKeeper zoo.cfg. */
export const ZOO_DEFAULTS: ReadonlyMap<string, string> = new Map([
  ["tickTime", "2000"],
  ["4lw.commands.whitelist", "*"],
]);

export function logSettings({ unknown, warnings, withoutEffect }: ZooService, logger: Logger): void {
  for (const warning of warnings) logger.warn(warning);
  for (const name of unknown) logger.warn("unknown property", { name });
  if (withoutEffect.length > 0) logger.info("properties without effect", { names: withoutEffect.join() });
}

export { textOrNull } from "./host_environment.ts";
