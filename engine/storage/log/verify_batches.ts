import { RunScan, SCAN_PARTIAL } from "../../../native/scan.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { Clock } from "../../io/clock.ts";
import type { ByteSource } from "../../io/object_store.ts";
import { scans } from "../../io/scans.ts";
import { Turn } from "../../io/async/turn.ts";
import { scanStored } from "./run_scan.ts";

export interface VerifiedBatch {
  readonly position: number;
  readonly baseOffset: number;
  readonly lastOffset: number;
  readonly maxTimestamp: number;
  readonly leaderEpoch: number;
}

export interface ExpectedBatches {
  /** Names the source in error messages. */
  readonly name: string;
  /** All offsets lie in [from, upTo). */
  readonly from: number;
  readonly upTo: number;
  /** Called for each batch in order. False: it is damaged. */
  accept(batch: VerifiedBatch): boolean;
}

const STEP_BYTES = 512 * 1024;
const TURN_MS = 0.5;

/** Shared because its rows are large. No caller uses them across an await. */
let sharedScan: RunScan | null = null;

/** Rejects with CORRUPT_MESSAGE unless `source` is whole batches with right checksums and rising offsets. */
export async function verifyBatches(source: ByteSource, expected: ExpectedBatches, clock: Clock): Promise<void> {
  const damaged = (at: number): KafkaError =>
    new KafkaError(ErrorCode.CORRUPT_MESSAGE, `${expected.name} is damaged at byte ${at}`);
  const turn = new Turn(clock, TURN_MS);
  let [position, length, least] = [0, STEP_BYTES, expected.from];
  let bytes: Uint8Array | undefined;
  while (position < source.sizeBytes) {
    if (turn.isOver) await turn.next();
    const left = source.sizeBytes - position;
    bytes = await source.read({ position, length: Math.min(length, left) }, bytes);
    const scan = (sharedScan ??= new RunScan());
    const result = scanStored(scans(), bytes, bytes.length, scan);
    const isLarger = result === SCAN_PARTIAL && scan.neededBytes > length && scan.neededBytes <= left;
    if (scan.count === 0 && !isLarger) throw damaged(position);
    for (let row = 0; row < scan.count; row++) {
      const batch = batchAt(scan, row, position);
      const isInOrder = batch.baseOffset >= least && batch.lastOffset < expected.upTo;
      if (!isInOrder || !expected.accept(batch)) throw damaged(batch.position);
      least = batch.lastOffset + 1;
    }
    position += scan.stoppedAt;
    length = scan.count === 0 ? scan.neededBytes : STEP_BYTES;
  }
}

function batchAt(scan: RunScan, row: number, start: number): VerifiedBatch {
  return {
    position: start + scan.position[row]!,
    baseOffset: scan.baseOffset[row]!,
    lastOffset: scan.lastOffset[row]!,
    maxTimestamp: scan.maxTimestamp[row]!,
    leaderEpoch: scan.leaderEpoch[row]!,
  };
}
