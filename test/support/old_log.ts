/** Builds a log that mixes all message formats, as after a series of upgrades, and lists its records. */
import { Codec } from "../../engine/core/model/compression.ts";
import { stampBatch } from "../../engine/core/model/record_batch.ts";
import { oldMessage, oldWrapper } from "./legacy_messages.ts";
import type { OldRecord } from "./legacy_messages.ts";
import { NOW, makeBatch } from "./log_harness.ts";

export interface OldLog {
  /** Segment files by base offset. */
  readonly segments: ReadonlyMap<number, Uint8Array>;
  readonly records: readonly OldRecord[];
  readonly endOffset: number;
}

const OLD_CODECS = [Codec.none, Codec.gzip, Codec.snappy, Codec.lz4] as const;

/**
 * The five segments hold format 0, format 1, formats 0 and 1, formats 1 and 2, and format 2. Each run of a legacy
 * format has single messages and one wrapper per codec. The last wrapper of format 1 uses LogAppendTime.
 */
export function oldLog(): OldLog {
  const records: OldRecord[] = [];
  const segments = new Map<number, Uint8Array>();
  let next = 0;
  const make = (count: number, hasTime: boolean): OldRecord[] =>
    Array.from({ length: count }, () => {
      const offset = next++;
      const record = {
        offset,
        timestamp: hasTime ? NOW - 100_000 + ((offset * 37) % 100) + offset * 10 : -1,
        key: offset % 5 === 0 ? null : `key ${offset % 7}`,
        value: offset % 11 === 0 && offset % 5 !== 0 ? null : `value ${offset} ${"x".repeat(offset % 40)}`,
      };
      return record;
    });
  const old = (magic: 0 | 1): Uint8Array[] => {
    const pieces: Uint8Array[] = [];
    for (const codec of OLD_CODECS) {
      for (let single = 0; single < 3; single++) {
        const [record] = make(1, magic === 1);
        records.push(record!);
        pieces.push(oldMessage(magic, record!));
      }
      if (codec === Codec.none) continue;
      const wrapped = make(6, magic === 1);
      const appendTime = magic === 1 && codec === Codec.lz4 ? NOW - 50_000 : null;
      records.push(...wrapped.map((each) => (appendTime === null ? each : { ...each, timestamp: appendTime })));
      pieces.push(oldWrapper(magic, codec, wrapped, appendTime));
    }
    return pieces;
  };
  const current = (): Uint8Array[] =>
    [Codec.none, Codec.zstd].map((codec) => {
      const made = make(4, true);
      records.push(...made);
      const bytes = makeBatch(
        made.map(({ key, timestamp, value }) => ({
          key: key == null ? null : Buffer.from(key),
          value: value === null ? null : Buffer.from(value),
          timestamp: timestamp!,
        })),
        { codec },
      );
      stampBatch(bytes, 0, made[0]!.offset as never, 4 as never);
      return bytes;
    });
  const segment = (pieces: () => Uint8Array[]) => {
    const base = next;
    segments.set(base, Buffer.concat(pieces()));
  };
  segment(() => old(0));
  segment(() => old(1));
  segment(() => [...old(0), ...old(1)]);
  segment(() => [...old(1), ...current()]);
  segment(current);
  return { segments, records, endOffset: next };
}
