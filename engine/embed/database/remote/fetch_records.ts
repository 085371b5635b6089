/** Reads a range of one partition with Fetch requests. */
import type { Client } from "../../../cluster/client/client.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import type { Offset } from "../../../core/model/offsets.ts";
import type { TakeField } from "../../../core/model/records.ts";
import { ReadMemory } from "../../../database/reader/read_memory.ts";
import { RunRecords } from "../../../database/reader/run_records.ts";
import type { FetchedRecord } from "../../../database/records.ts";
import { ignore } from "../../../io/async/wait.ts";
import { scans } from "../../../io/scans.ts";
import { damaged, fetchPartitions } from "../../../tools/client/fetch_partitions.ts";
import type { FetchedRun } from "../../../tools/client/fetch_partitions.ts";
import type { Chunks, Range } from "../backend.ts";
import { BUFFER_BYTES_MIN } from "../reads/read_ranges.ts";
import type { Link } from "./link.ts";
import type { TailedPartition } from "./tail.ts";

/** They fit into the processor's cache. */
const CHUNK_RECORDS = 500;
/** Only tiered storage and a new leader make a read wait. */
const WAIT_MS = 100;

export interface FetchedPartition extends TailedPartition {
  /** What its followers have fetched lately. */
  keptRunAt(offset: number, range: Range): FetchedRun | undefined;
}

/** The next Fetch is under way while the records of the last one are used. */
export async function* fetchRecords(link: Link, source: FetchedPartition, range: Range, bufferBytes: number): Chunks {
  const { to, wantsText } = range;
  const copy: TakeField = (bytes, start, end) => scans().copyOf(bytes, start, end);
  const memory = new ReadMemory(copy);
  const takeField = wantsText ? memory.textOrField : memory.field;
  let ahead: Promise<FetchedRun> | null = null;
  const fetch = (from: number): Promise<FetchedRun> => {
    const partitionBytes = Math.min(bufferBytes, Math.max(BUFFER_BYTES_MIN, (to - from) * 1_024));
    return fetchRun(link, source, { ...range, from }, partitionBytes);
  };
  for (let { from } = range; from < to;) {
    const kept = ahead === null ? source.keptRunAt(from, range) : undefined;
    const run: FetchedRun = kept ?? (await (ahead ?? fetch(from)));
    ahead = run.next < to && source.keptRunAt(run.next, range) === undefined ? fetch(run.next) : null;
    ahead?.catch(ignore); // the reader may end first
    const records = new RunRecords<string>(run, {
      from: from as Offset,
      codecs: link.machine.codecs,
      takeField: kept === undefined ? takeField : unshared(takeField, copy),
      isOver: () => false,
      damaged: (offset, reason) => damaged(run, offset, reason),
    });
    for (let isPast = false; !isPast && !records.isAtEnd;) {
      const chunk: FetchedRecord[] = [];
      let record: FetchedRecord | null = null;
      try {
        while (chunk.length < CHUNK_RECORDS && (record = records.next()) !== null && record.offset < to)
          chunk.push(record);
      } finally {
        // The records before a damaged batch are delivered first.
        if (chunk.length > 0) yield { partition: source.route.index, records: chunk };
      }
      isPast = record !== null && record.offset >= to - 1;
      if (record === null && !records.isAtEnd) await records.unpackOffLoop();
    }
    from = run.next;
  }
}

/** Other followers read the same bytes, and a program may modify the values that it gets. */
function unshared(take: TakeField<string>, copy: TakeField): TakeField<string> {
  return (bytes, start, end) => {
    const field = take(bytes, start, end);
    return typeof field !== "string" && field.buffer === bytes.buffer ? copy(bytes, start, end) : field;
  };
}

/** Resolves to a run that ends after `from`. */
function fetchRun(link: Link, source: FetchedPartition, range: Range, partitionBytes: number): Promise<FetchedRun> {
  const { route } = source;
  const wish = { topic: route.topic.place, partition: route.index, from: range.from };
  const options = { ...link.encoding, committedOnly: true, waitMs: WAIT_MS, partitionBytes };
  const send = async (client: Client): Promise<FetchedRun> => {
    const [run] = await fetchPartitions(client, [wish], options);
    if (run instanceof KafkaError) throw run;
    source.noteRun(run!);
    if (run!.next > wish.from) return run!;
    throw new KafkaError(ErrorCode.OFFSET_NOT_AVAILABLE, `${route.name} does not deliver offset ${wish.from}`);
  };
  const fetching = link.operations.run(
    (operation) => operation.retry(() => operation.call(route, "reads", send, WAIT_MS)),
    range.stop,
  );
  return fetching.catch(async (error: unknown) => {
    if (!range.skipsDeleted || (error as KafkaError).errorCode !== ErrorCode.OFFSET_OUT_OF_RANGE) throw error;
    await link.operations.stoppable(source.bounds(), range.stop);
    if (source.startOffset <= wish.from) throw error;
    const { stableOffset, startOffset } = source;
    const offsets = { startOffset, stableOffset, highWatermark: stableOffset };
    return { ...wish, ...offsets, bytes: new Uint8Array(0), spans: [], gaps: [], next: startOffset };
  });
}
