import type { Log } from "./log.ts";

type Identity = "topic" | "partition" | "topicId" | "dir" | "disk" | "config" | "isOpen" | "expiryMs";
type Offsets = "logStartOffset" | "localStartOffset" | "stableOffset" | "writtenOffset" | "logEndOffset";
type Segments = "readableSegments" | "sealedSegments" | "activeBaseOffset" | "sizeBytes" | "snapshotOffsets" | "epochs";
type Reads = "planRead" | "damage" | "abortedTransactions" | "firstUnstableOffset";

/** A log for those who only read it: they can neither append to it, nor delete from it, nor close it. */
export type LogView = Pick<Log, Identity | Offsets | Segments | Reads>;
