/** A cluster's finalized feature levels are the current ones, or those that an older Apache Kafka formatted it with. */
import type { SimulatedDisk } from "../support/simulated/disk_simulated.ts";
import { BOOTSTRAP_FILE } from "../../engine/cluster/metadata/log/format.ts";
import { featureLevelRecord } from "../../engine/cluster/metadata/image_records.ts";
import { encodeSnapshot } from "../../engine/cluster/metadata/log/snapshot.ts";
import type { LeaderEpoch, TimestampMs } from "../../engine/core/model/offsets.ts";
import { loadNative } from "../../native/native.ts";
import { DATA_DIR, NOW } from "../support/log_harness.ts";

/** The levels of Kafka 3.3, 3.5, 3.6, 3.7 without and with directory IDs, 3.8 and 3.9. None has another feature. */
export const OLD_METADATA_VERSIONS = [7, 11, 14, 15, 17, 20, 21] as const;
/** The first metadata version in which the voter set can change. */
export const CHANGEABLE_VOTERS_SINCE = 21;

export function bootstrapWith(disk: SimulatedDisk, metadataVersion: number): void {
  const content = {
    records: [featureLevelRecord("metadata.version", metadataVersion)],
    controls: [],
    epoch: 0 as LeaderEpoch,
    lastContainedLogTimestamp: 0 as TimestampMs,
  };
  disk.replaceFile(`${DATA_DIR}/${BOOTSTRAP_FILE}`, encodeSnapshot(content, NOW, loadNative().crc32c));
}
