import { makeBatch } from "../log_harness.ts";
import type { Setting } from "./setting.ts";

const VALUE_BYTES = { small: 16, large: 70_000 };
const MADE = { small: [] as Uint8Array[], large: [] as Uint8Array[] };

/** One record. Batches of one size differ by `number`, and have the same length. */
export function numberedBatch(size: Setting["batches"], number: number): Uint8Array {
  return (MADE[size][number] ??= makeBatch([`${number}`.padEnd(VALUE_BYTES[size], ".")]));
}

/** The batch as a log has it. */
export function stamped(batch: Uint8Array, offset: number, epoch: number): Uint8Array {
  const bytes = Buffer.from(batch);
  bytes.writeBigInt64BE(BigInt(offset));
  bytes.writeInt32BE(epoch, 12);
  return bytes;
}
