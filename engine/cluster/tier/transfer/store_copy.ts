import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import type { ByteRange } from "../../../io/object_store.ts";
import type { Catalog } from "../catalog/catalog.ts";
import { SegmentState } from "../catalog/remote_segment.ts";
import type { PartitionId, RemoteSegment } from "../catalog/remote_segment.ts";
import { formatManifest, joinIndexes, keysOf } from "../objects/object_layout.ts";
import type { Indexes } from "../objects/object_layout.ts";
import type { TierContext } from "../tier_context.ts";
import type { Local, SegmentFile } from "./transfers.ts";

export interface Uploader {
  readonly partition: PartitionId;
  /** Throws KafkaError once this node must abort the upload. */
  requireLeading(): void;
  /** Rejects unless the objects have gone to this cluster's store. */
  confirmStore(): Promise<void>;
  /** Called for a copy that will never be finished. */
  abandon(segment: RemoteSegment): void;
}

export interface NewCopy {
  readonly segment: RemoteSegment;
  readonly indexes: Indexes<Uint8Array>;
  readonly file: SegmentFile;
  readonly disk: Local["disk"];
  beforeRead?(range: ByteRange): Promise<void>;
  /** Rejects if the file is damaged. */
  verify(): Promise<unknown>;
}

/** COPY_STARTED -> three objects -> COPY_FINISHED. So the catalog knows of every object. Rejects with KafkaError. */
export async function storeCopy(
  context: TierContext,
  catalog: Catalog,
  uploader: Uploader,
  copy: NewCopy,
): Promise<RemoteSegment> {
  const { counts, settings, transfers } = context;
  const { partition, requireLeading } = uploader;
  const { disk, file, indexes, segment } = copy;
  const keys = keysOf(settings.keyPrefix, partition, segment);
  const manifest = formatManifest({ ...settings, partition, segment, indexes, nowMs: segment.copiedAtMs });
  try {
    await catalog.publish(partition, [{ kind: "added", segment }]);
    const permit = async (range: ByteRange): Promise<void> => {
      await context.pace("upload", range.length);
      requireLeading();
      await copy.beforeRead?.(range);
    };
    await transfers.putSegment(keys.log, file, { disk, permit });
    await transfers.put(keys.indexes, joinIndexes(indexes));
    // The upload has read the file again, and a rebuilt catalog trusts every copy with a manifest.
    await copy.verify();
    requireLeading();
    await transfers.put(keys.manifest, manifest);
    await uploader.confirmStore();
    requireLeading();
  } catch (error) {
    uploader.abandon(segment);
    throw error;
  }
  const list = await catalog.publish(partition, [
    { kind: "updated", id: segment.id, state: SegmentState.COPY_FINISHED },
  ]);
  const listed = list.covering(segment.baseOffset).find(({ id }) => id === segment.id);
  if (listed !== undefined) {
    counts.copiedBytes += segment.sizeBytes;
    return listed;
  }
  uploader.abandon(segment);
  throw new KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER, "another leader has deleted the copy meanwhile");
}
