/** Finds what is readable in a damaged log. Nothing here writes. Errors: DiskFault. */
import type { Offset } from "../../core/model/offsets.ts";
import { lastOffsetDeltaOf } from "../../core/model/record_batch.ts";
import { scans } from "../../io/scans.ts";
import { withFile } from "../../io/with_file.ts";
import type { StoredLog } from "../../storage/directory/stored_verdicts.ts";
import { BatchSearch } from "../../storage/log/batch_search.ts";
import type { FoundBatch } from "../../storage/log/batch_search.ts";
import { intactBatches } from "../../storage/log/intact_batches.ts";
import { missingParts } from "../../storage/log/log_survey.ts";
import { parseProducerSnapshot } from "../../storage/producers/producer_snapshot.ts";
import { LOG_SUFFIX, SNAPSHOT_SUFFIX, TXN_INDEX_SUFFIX, segmentPath } from "../../storage/segment/segment_names.ts";
import { TXN_ENTRY_BYTES, decodeTxnEntry } from "../../storage/segment/txn_index.ts";
import type { AbortedTransaction } from "../../storage/segment/txn_index.ts";
import { markersIn } from "./gap_batches.ts";
import { LostMarkers } from "./lost_markers.ts";
import type { Gap, KnownProducers, Marker } from "./lost_markers.ts";

/** Bytes of the old segment that are kept. */
export interface KeptBytes {
  readonly position: number;
  length: number;
  /** They are one batch whose base offset is corrupt, and this is the right one. */
  readonly baseOffset?: Offset;
}

/** A segment to write, in place of the one of this name if that exists. */
export interface NewSegment {
  readonly baseOffset: Offset;
  readonly parts: readonly (KeptBytes | Gap)[];
}

export interface SalvagePlan {
  /** Ascending. Intact segments are not listed. */
  readonly segments: readonly NewSegment[];
  readonly gaps: readonly Gap[];
  readonly endOffset: number;
}

/** `durableOffset`: the log ends no earlier, so that no offset is assigned twice. */
export function planSalvage(log: StoredLog, durableOffset: number): SalvagePlan {
  const plan = new Planner(log, durableOffset, []).plan();
  const displaced = plan.gaps.flatMap(abortsWithoutRoom);
  return displaced.length === 0 ? plan : new Planner(log, durableOffset, displaced).plan();
}

function abortsWithoutRoom(gap: Gap): Marker[] {
  const written = new Set(markersIn(gap));
  return gap.markers.filter((marker) => marker.outcome !== "committed" && !written.has(marker));
}

class Planner {
  readonly #log: StoredLog;
  readonly #durableOffset: number;
  readonly #bases: readonly Offset[];
  readonly #truncated: ReadonlySet<Offset>;
  readonly #markers: LostMarkers;
  /**
   * Abort markers that do not fit their gap, by the offset of their transaction's last batch. Each replaces that batch,
   * or the producer's next commit would make the aborted records visible.
   */
  readonly #displaced: ReadonlyMap<number, Marker>;
  readonly #gaps: Gap[] = [];
  #last: FoundBatch | null = null;
  #endOffset = 0;
  /** Where the last readable batch of the current segment ends. */
  #endPosition = 0;

  constructor(log: StoredLog, durableOffset: number, displaced: readonly Marker[]) {
    this.#displaced = new Map(displaced.map((marker) => [marker.lastBatchOffset, marker]));
    this.#log = log;
    this.#durableOffset = durableOffset;
    this.#truncated = new Set(
      missingParts(log, { ...log.evidence, durableOffset }).map(({ baseOffset }) => baseOffset),
    );
    const bases = [...this.#truncated.union(new Set(log.bases))].sort((one, other) => one - other);
    this.#bases = bases.length > 0 ? bases : [log.evidence.startOffset as Offset];
    this.#markers = new LostMarkers([...log.bases, ...log.orphans].flatMap((base) => abortedIn(log, base)));
  }

  plan(): SalvagePlan {
    const segments = this.#bases.flatMap((base, index) => this.#planSegment(base, this.#bases[index + 1]));
    this.#markers.finish(knownProducers(this.#log));
    for (const { markers } of this.#gaps) {
      // LostMarkers has found the displaced markers again, as new objects.
      const kept = markers.filter((marker) => (this.#displaced.get(marker.lastBatchOffset) ?? marker) === marker);
      markers.splice(0, markers.length, ...kept);
    }
    return { segments, gaps: this.#gaps, endOffset: this.#endOffset };
  }

  #planSegment(baseOffset: Offset, nextBase: Offset | undefined): NewSegment[] {
    const { dir, disk, orphans } = this.#log;
    const path = segmentPath(dir, baseOffset, LOG_SUFFIX);
    const sizeBytes = disk.fileSize(path);
    this.#endOffset = baseOffset;
    this.#endPosition = 0;
    const parts = sizeBytes < 0 ? [] : withFile(disk, path, (file) => this.#read(new BatchSearch(file), nextBase));
    const kept = parts.filter((part) => "position" in part);
    const isIntact =
      kept.every((part) => part.baseOffset === undefined) &&
      kept.reduce((sum, { length }) => sum + length, 0) === sizeBytes;
    const hasRest = this.#endPosition < sizeBytes;
    const upTo = nextBase ?? this.#durableOffset;
    const isTruncated = nextBase === undefined || hasRest || this.#truncated.has(baseOffset);
    const own = isIntact ? [] : [{ baseOffset, parts }];
    if (!isTruncated || this.#endOffset >= upTo) return own;
    // Segments that are gone without a trace took their transaction indexes along.
    const gap = this.#addGap(upTo, hasRest || orphans.includes(baseOffset));
    const filler = { baseOffset: gap.from as Offset, parts: [gap] };
    return parts.length === 0 ? [filler] : [...own, filler];
  }

  #read(search: BatchSearch, nextBase: Offset | undefined): (KeptBytes | Gap)[] {
    const parts: (KeptBytes | Gap)[] = [];
    let run: KeptBytes = { position: 0, length: 0 };
    const keep = (batch: FoundBatch): void => {
      const marker = this.#displaced.get(batch.baseOffset);
      this.#endPosition = batch.position + batch.sizeBytes;
      if (marker === undefined) {
        if (run.length === 0) parts.push(run);
        run.length += batch.sizeBytes;
      } else {
        parts.push(this.#replaceBatch(batch, marker));
        run = { position: this.#endPosition, length: 0 };
      }
      this.#markers.batch(batch);
      this.#last = batch;
      this.#endOffset = batch.lastOffset + 1;
    };
    const keepMisplaced = (upTo: number): void => {
      const batch = misplacedAt(search, run.position + run.length, this.#endOffset, upTo);
      if (batch === null) return;
      run = { position: batch.position, length: 0, baseOffset: batch.baseOffset };
      keep(batch);
    };
    const stretch = { position: 0, offset: this.#endOffset, nextBase, durableOffset: this.#durableOffset };
    for (const batch of intactBatches(search, stretch)) {
      if (batch.position > run.position + run.length) {
        keepMisplaced(batch.baseOffset);
        if (batch.baseOffset > this.#endOffset) parts.push(this.#addGap(batch.baseOffset, true));
        run = { position: batch.position, length: 0 };
      }
      keep(batch);
    }
    keepMisplaced(nextBase ?? this.#durableOffset);
    return parts;
  }

  /** LostMarkers is not told of this gap, because it hides no marker. */
  #replaceBatch({ baseOffset, epoch, lastOffset, maxTimestamp }: FoundBatch, marker: Marker): Gap {
    const offsets = { from: baseOffset, to: lastOffset + 1 };
    const gap = { ...offsets, epoch, timestamp: maxTimestamp, knowsAborts: true, markers: [marker] };
    this.#gaps.push(gap);
    return gap;
  }

  #addGap(to: number, hasIndexes: boolean): Gap {
    const { epoch = 0, maxTimestamp: timestamp = -1 } = this.#last ?? {};
    const { evidence, recoveryPoint } = this.#log;
    const knowsAborts = hasIndexes && (evidence.isOrdered || to <= recoveryPoint);
    const gap = { from: this.#endOffset, to, epoch, timestamp, knowsAborts, markers: [] };
    this.#gaps.push(gap);
    this.#markers.gap(gap);
    this.#endOffset = to;
    return gap;
  }
}

/** A valid batch whose records fill exactly the offsets [from, to), whatever its header says. */
function misplacedAt(search: BatchSearch, position: number, from: number, to: number): FoundBatch | null {
  const header = search.headerAt(position);
  const batch = header && search.batchAt(position, header.baseOffset);
  if (batch === null || batch.isLegacy || lastOffsetDeltaOf(batch.bytes, 0) + 1 !== to - from) return null;
  return { ...batch, baseOffset: from as Offset, lastOffset: (to - 1) as Offset };
}

function abortedIn({ dir, disk }: StoredLog, baseOffset: Offset): AbortedTransaction[] {
  const bytes = disk.readAll(segmentPath(dir, baseOffset, TXN_INDEX_SUFFIX)) ?? new Uint8Array(0);
  const length = Math.floor(bytes.length / TXN_ENTRY_BYTES);
  return Array.from({ length }, (_, index) => decodeTxnEntry(bytes, index * TXN_ENTRY_BYTES));
}

function knownProducers({ dir, disk, snapshots }: StoredLog): KnownProducers | null {
  for (const offset of snapshots.toReversed()) {
    const bytes = disk.readAll(segmentPath(dir, offset, SNAPSHOT_SUFFIX)) ?? new Uint8Array(0);
    const snapshot = parseProducerSnapshot(bytes, scans().crc32c);
    if (!snapshot.ok) continue;
    const open = snapshot.value.filter(({ currentTxnFirstOffset }) => currentTxnFirstOffset >= 0);
    return { offset, open: new Map(open.map((entry) => [entry.producerId, entry.currentTxnFirstOffset])) };
  }
  return null;
}
