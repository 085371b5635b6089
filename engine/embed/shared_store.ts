import { makeDirectories } from "../cluster/store/held_directories.ts";
import { SharedInstances } from "../cluster/store/shared_instances.ts";
import type { Store } from "../cluster/store/store.ts";
import { openAlone } from "../cluster/store/store_opening.ts";
import type { StoreOptions } from "../cluster/store/store_parts.ts";
import { systemDisk } from "../io/system/disk_system.ts";

/** Keyed by the real path of the data directory. */
const STORES = new SharedInstances<Store>();

/** Opens a local directory like `openAlone`. All callers in this process share one Store per directory. */
export function openSharedStore(options: Omit<StoreOptions, "disk">): Promise<Store> {
  const disk = systemDisk({ readOnly: false, isEmbedded: true });
  makeDirectories(disk, options.dir);
  const dir = disk.realPath(options.dir);
  return STORES.share(dir, {
    open: () => openAlone({ ...options, disk, dir }),
    join: (store) => store.retain(),
    closed: (store) => store.closing,
  });
}
