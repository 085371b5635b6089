import type { Store } from "../../cluster/store/store.ts";
import { deletedBytesOf } from "../../storage/cleaner/trim_front.ts";
import { DeletedKeys } from "../../storage/log/deleted_keys.ts";
import type { SearchKey } from "../keys/index_part.ts";
import type { OwnedPartition } from "../owned_partition.ts";

/** Whether a file may have the key although no lookup finds it, so that the partition needs its erasure too. */
export async function hasDeletedTraces(
  { environment }: Store,
  target: OwnedPartition,
  key: SearchKey,
): Promise<boolean> {
  const { log } = target.partition;
  return (
    deletedBytesOf(log, environment.scanner) > 0 ||
    (await target.withIndex((index) => index.hasEntry(key))) ||
    DeletedKeys.of(log, environment).has(key.bytes)
  );
}
