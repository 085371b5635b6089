/** Whether the tiered store still has the records that backups rely on. */
import { locationText } from "../../cluster/tier/ownership/owner_file.ts";
import type { StoreLocation } from "../../cluster/tier/ownership/owner_file.ts";
import { uncovered } from "../../cluster/tier/plans.ts";
import type { Gap } from "../../cluster/tier/plans.ts";
import type { PartitionId } from "../../cluster/tier/catalog/remote_segment.ts";
import type { StoreNotes } from "../../cluster/tier/ownership/store_notes.ts";
import { describeCopies, listCopies } from "../../cluster/tier/objects/stored_segments.ts";
import { KafkaError, UsageError } from "../../core/model/errors.ts";
import { nameOf, partitionLogsOf } from "./manifest.ts";
import type { Manifest, SavedLog } from "./manifest.ts";
import { withStore } from "./open_store.ts";
import type { Lack } from "./lineage.ts";

export interface RemoteFindings {
  /** Records that a restore would not serve, although neither retention nor DeleteRecords removed them. */
  readonly missing: string[];
  readonly warnings: string[];
  /** The offsets that the store lacks for whatever reason. Null: it could not be asked. */
  gaps: Lack[] | null;
}

interface Stored {
  readonly ranges: readonly Gap[];
  readonly logStartOffset: number;
}

/** RemoteVerifier: lists each partition once, for all backups. */
export class RemoteVerifier {
  readonly #named: StoreLocation | undefined;
  readonly #stored = new Map<string, Promise<Stored>>();

  /** `named` overrides the store that each backup records. */
  constructor(named: StoreLocation | undefined) {
    this.#named = named;
  }

  async verify(backup: number, manifest: Manifest): Promise<RemoteFindings> {
    const findings: RemoteFindings = { missing: [], warnings: [], gaps: [] };
    const location = this.#named ?? manifest.store;
    const logs = partitionLogsOf(manifest).filter(({ remote }) => remote !== undefined);
    if (logs.length === 0) return findings;
    try {
      if (location === undefined) throw new UsageError("name the tiered store with --remote");
      await withStore(location, async (notes) => {
        for (const log of logs) {
          const { logStartOffset, ranges } = await this.#storedOf(notes, location, log);
          const wanted = { from: log.remote!.logStartOffset, upTo: log.remote!.localStartOffset } as Gap;
          for (const { from, upTo } of uncovered(ranges, wanted)) {
            findings.gaps!.push({ from, to: upTo, log });
            const what = `backup ${backup} needs offsets ${from} to ${upTo - 1} of ${nameOf(log)}`;
            if (upTo <= logStartOffset)
              findings.warnings.push(`${what}, which retention or DeleteRecords has removed since`);
            else findings.missing.push(`${what}, which are not in ${locationText(location)}`);
          }
        }
      });
    } catch (error) {
      if (this.#named !== undefined || !(error instanceof KafkaError || error instanceof UsageError)) throw error;
      findings.gaps = null;
      findings.warnings.push(`the remote part of backup ${backup} was not verified: ${error.message}`);
    }
    return findings;
  }

  #storedOf(notes: StoreNotes, location: StoreLocation, { partition, topic, topicId }: SavedLog): Promise<Stored> {
    const key = `${locationText(location)} ${topicId} ${partition}`;
    const stored = this.#stored.get(key) ?? readStored(notes, { topic, topicId: topicId!, index: partition });
    this.#stored.set(key, stored);
    return stored;
  }
}

async function readStored(notes: StoreNotes, id: PartitionId): Promise<Stored> {
  const segments = await describeCopies(notes, await listCopies(notes, id));
  return {
    ranges: segments.map(({ baseOffset, nextOffset }) => ({ from: baseOffset, upTo: nextOffset })),
    logStartOffset: (await notes.partition(id).read())?.logStartOffset ?? 0,
  };
}
