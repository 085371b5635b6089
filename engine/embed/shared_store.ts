import { makeDirectories } from "../cluster/store/held_directories.ts";
import { SharedInstances } from "../cluster/store/shared_instances.ts";
import type { Store } from "../cluster/store/store.ts";
import { openAlone } from "../cluster/store/store_opening.ts";
import type { StoreOptions } from "../cluster/store/store_parts.ts";
import { systemDisk } from "../io/system/disk_system.ts";
import { refuseMachine } from "../storage/directory/machine_directory.ts";
import { noteLinks, refuseSharedLinks } from "../tools/inspect/shared_links.ts";
import { RemovalWatch } from "./removal_watch.ts";

/** Keyed by the real path of the data directory. */
const STORES = new SharedInstances<{ readonly store: Store; readonly watch: RemovalWatch }>();

/** Opens a local directory like `openAlone`. All callers in this process share one Store per directory. */
export async function openSharedStore(options: Omit<StoreOptions, "disk">): Promise<Store> {
  const disk = systemDisk({ readOnly: false, isEmbedded: true });
  makeDirectories(disk, options.dir);
  const dir = disk.realPath(options.dir);
  refuseMachine(disk, dir);
  const { store } = await STORES.share(dir, {
    async open() {
      refuseSharedLinks(dir);
      const opened = await openAlone({ ...options, disk, dir });
      noteLinks(dir, (text) => options.logger.warn(text));
      return { store: opened, watch: new RemovalWatch(opened, options.logger) };
    },
    join(shared) {
      shared.watch.requireIntact();
      shared.store.retain();
    },
    closed: (shared) => shared.store.closing,
    ended: (shared) => shared.store.ended,
  });
  return store;
}
