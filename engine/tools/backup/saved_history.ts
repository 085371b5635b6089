/** The history of a Raft log in a backup. */
import { readCommitMark } from "../../cluster/raft/log/commit_mark.ts";
import { EMPTY_HISTORY, boundSpans, endOf, mergeSpans, spansBelow } from "../../cluster/raft/history/history.ts";
import type { EpochSpan, History } from "../../cluster/raft/history/history.ts";
import { readHistoryFile } from "../../cluster/raft/history/history_file.ts";
import { LogOutline } from "../../cluster/raft/log/log_outline.ts";
import { batchesIn } from "../../core/model/batch_run.ts";
import { DataDirectoryError } from "../../core/model/errors.ts";
import type { Disk } from "../../io/disk.ts";
import { batchChunksOf } from "./manifest.ts";
import type { SavedMetadata } from "./manifest.ts";
import type { Tools } from "./tools.ts";

/** Copies a Raft log with `copy`, and adds its history. Rejects with DataDirectoryError, DiskFault. */
export async function withHistory(
  tools: Tools,
  { disk, folder }: { readonly disk: Disk; readonly folder: string },
  copy: () => Promise<SavedMetadata>,
): Promise<SavedMetadata> {
  // These files are read first, so that all they call committed is in the copy.
  const file = readHistoryFile(disk, folder);
  const { committed, seedSource, voterIds } = typeof file === "object" ? file : EMPTY_HISTORY;
  const committedOffset = Math.max(readCommitMark(disk, folder), endOf(committed));
  const saved = await copy();
  const spans = await spansIn(tools, saved);
  const history = {
    committed: boundSpans(mergeSpans(committed, spansBelow(spans, committedOffset))),
    uncommitted: boundSpans(spans.filter(({ endOffset }) => endOffset > committedOffset)),
    seedSource,
    voterIds,
  };
  return { ...saved, history };
}

/** A backup of an earlier release has none, but may still have the log's beginning. */
export async function beginningOf(tools: Tools, saved: SavedMetadata): Promise<History> {
  if (saved.history !== undefined) return saved.history;
  const segments = saved.segments.slice(0, 1).map((first) => ({ ...first, chunks: first.chunks.slice(0, 1) }));
  try {
    return { ...EMPTY_HISTORY, committed: await spansIn(tools, { segments }) };
  } catch (error) {
    if (!(error instanceof DataDirectoryError)) throw error;
    return EMPTY_HISTORY; // a corrupt backup must not prevent the next one
  }
}

async function spansIn({ repository }: Tools, saved: Pick<SavedMetadata, "segments">): Promise<EpochSpan[]> {
  const outline = new LogOutline();
  for await (const bytes of repository.readEach(batchChunksOf(saved))) {
    for (const { start } of batchesIn(bytes, 0, bytes.length)) outline.add(bytes, start);
  }
  return outline.spans;
}
