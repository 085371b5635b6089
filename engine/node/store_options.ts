import type { StoreOptions } from "../cluster/store/store_parts.ts";
import type { Platform } from "../io/platform.ts";
import type { NodeOptions } from "./node.ts";

/** What a node's data directories are opened with. */
export function storeOptionsOf(platform: Platform, options: NodeOptions): StoreOptions {
  const { clock, codecs, objects, random } = platform;
  const {
    adopt,
    config,
    dirs: [dir, ...more],
    logger,
    tuning,
  } = options;
  const others = more.map((other) => ({ dir: other, disk: platform.diskOf(other) }));
  const disk = platform.diskOf(dir);
  const optional = { ...(adopt !== undefined && { adopt }), ...(objects !== undefined && { objects }) };
  return { clock, codecs, random, config, logger, dir, disk, others, tuning, ...optional };
}
