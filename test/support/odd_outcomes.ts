import type { CodecName } from "../../engine/core/model/compression.ts";
import { BASE_TIME } from "./odd_batches.ts";

/** The expected result of producing an odd batch to a topic with default configs. */
export interface OddOutcome {
  /** The value in the stored batch header, or undefined if the batch is rejected. */
  readonly maxTimestamp?: number;
  readonly refused?: "INVALID_RECORD" | "INVALID_TIMESTAMP";
  /** The indices of the records that the response reports as invalid. */
  readonly blames?: readonly number[];
}

type ByCodec = { readonly all: OddOutcome } & Partial<Record<CodecName, OddOutcome>>;

const taken = (maxTimestamp: number): OddOutcome => ({ maxTimestamp });
const invalid = (...blames: number[]): OddOutcome => ({ refused: "INVALID_RECORD", blames });
const late = (...blames: number[]): OddOutcome => ({ refused: "INVALID_TIMESTAMP", blames });

export function outcomeIn(what: string, codec: CodecName): OddOutcome {
  const outcome = ODD_OUTCOMES[what]!;
  return "all" in outcome ? (outcome[codec] ?? outcome.all) : outcome;
}

/** The keys are those of ODD_BATCHES. */
export const ODD_OUTCOMES: Readonly<Record<string, OddOutcome | ByCodec>> = {
  right: taken(BASE_TIME + 2000),
  "one record": taken(BASE_TIME),
  "max timestamp absent": taken(BASE_TIME + 2000),
  "max timestamp too small": taken(BASE_TIME + 2000),
  "max timestamp too large": taken(BASE_TIME + 2000),
  "max timestamp far ahead": taken(BASE_TIME + 2000),
  "max timestamp 0": taken(BASE_TIME + 2000),
  "max timestamp of the first record": taken(BASE_TIME + 2000),
  "timestamps that go back": taken(BASE_TIME + 9),
  "base timestamp absent, no deltas": taken(-1),
  "base timestamp absent": taken(1999),
  "base timestamp 0": taken(2000),
  "timestamps before 1970": taken(-3000),
  "base timestamp far ahead": late(0, 1, 2),
  "a record far ahead": late(1),
  "a record before 1970": taken(BASE_TIME + 2000),
  "the broker's timestamp type": taken(BASE_TIME + 2000),
  "the broker's timestamp type, no max": late(0, 1, 2),
  "the broker's timestamp type, max far ahead": late(0, 1, 2),
  "count too high": invalid(3),
  "count too high by one": invalid(3),
  "count too low": invalid(),
  "count unlike last offset delta": invalid(),
  "count 0": invalid(),
  "count 0, offsets": invalid(),
  "count negative": invalid(),
  "last offset delta too high": invalid(),
  "last offset delta too low": invalid(),
  "last offset delta negative": invalid(),
  "offset deltas with a gap": invalid(2),
  "offset deltas from 1": invalid(0),
  "offset deltas all 0": invalid(1),
  "offset deltas going back": invalid(0),
  "offset deltas negative": invalid(0),
  "null key": taken(BASE_TIME + 2000),
  "null value": taken(BASE_TIME + 2000),
  header: taken(BASE_TIME + 2000),
  "header key null": invalid(1),
  "header value length -2": invalid(1),
  "headers count negative": invalid(1),
  "headers count too high": invalid(1),
  "headers count too high for the batch": invalid(1),
  "headers count too low": invalid(1),
  "key length -2": invalid(1),
  "key length too high": invalid(1),
  "key length beyond the batch": invalid(1),
  "value length -2": invalid(1),
  "value length too low": invalid(1),
  "value length beyond the batch": invalid(1),
  "value length of the last beyond the batch": invalid(1),
  "record length too low": invalid(1),
  "record length too high": invalid(1),
  "record length of the last too high": invalid(1),
  "record length 0": invalid(1),
  "record length negative": invalid(1),
  "record longer than its fields": invalid(1),
  "record attributes": taken(BASE_TIME + 2000),
  "a byte behind the records": invalid(),
  "bytes behind the records": invalid(),
  "stream cut off by a byte": { all: invalid(), none: invalid(2) },
  "stream cut off by 4 bytes": { all: invalid(), none: invalid(2) },
  "stream cut off by 8 bytes": { all: invalid(), none: invalid(2) },
  "stream cut off in the middle": { all: invalid(), none: invalid(1) },
  "stream empty": { all: invalid(), none: invalid(0), zstd: invalid(0) },
  "stream of nothing": invalid(0),
  "stream of noise": { all: invalid(), none: invalid(0) },
  "stream damaged": { all: taken(BASE_TIME + 2000), gzip: invalid(), lz4: taken(BASE_TIME + 5800) },
  "zero behind the stream": { all: taken(BASE_TIME + 2000), none: invalid(), zstd: invalid() },
  "bytes behind the stream": { all: invalid(), lz4: taken(BASE_TIME + 2000) },
  "zeros behind the stream": { all: invalid(), gzip: taken(BASE_TIME + 2000), lz4: taken(BASE_TIME + 2000) },
  "two streams, cut between records": { all: taken(BASE_TIME + 2000), lz4: invalid(1) },
  "two streams, cut in a record": { all: taken(BASE_TIME + 2000), lz4: invalid(1) },
  "two streams, the first of nothing": { all: taken(BASE_TIME + 2000), lz4: invalid(0) },
  "two streams, the second of nothing": taken(BASE_TIME + 2000),
  "uncompressed under a codec's name": { all: invalid(), none: taken(BASE_TIME + 2000) },
  "another codec's stream": { all: invalid(), none: invalid(0) },
  "a control batch": invalid(),
  "an unused attribute": taken(BASE_TIME + 2000),
  "an unused attribute above": taken(BASE_TIME + 2000),
  "a delete horizon": taken(BASE_TIME + 2000),
  "a producer without a sequence": invalid(),
  "a producer": taken(BASE_TIME + 2000),
};
