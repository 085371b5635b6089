/** The load under which the checks of disk faults run. */
import type { LoadOptions } from "./load.ts";
import type { SeededRandom } from "./seeded_random.ts";

export function faultLoad(random: SeededRandom, onStorageError: "retry" | "end"): LoadOptions {
  return {
    topics: [
      { name: "plain", partitions: 2, configs: {} },
      { name: "rolled-often", partitions: 1, configs: { "segment.ms": "50" } },
      // Reserved whole and cut at each roll, also where a slow device lets the journal take the other logs' syncs.
      {
        name: "reserved",
        partitions: 1,
        configs: { "segment.ms": "50", "segment.bytes": "1048576", preallocate: "true" },
      },
    ],
    idempotentProducers: 2,
    plainProducers: 1,
    inFlightMax: 5,
    recordsPerBatchMax: 10,
    valueBytesMax: 2_000,
    random,
    pauseMs: 1,
    onStorageError,
  };
}
