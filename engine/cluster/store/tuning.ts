import type { JournalSettings } from "../../storage/journal/journal.ts";
import type { LogEnvironmentOptions } from "../../storage/segment/log_environment.ts";
import type { MetadataSlices } from "../metadata/slices.ts";

/** Overrides thresholds that no property sets, so that a simulation's light load takes the paths of a heavy one. */
export interface Tuning {
  readonly journal?: Partial<JournalSettings>;
  readonly logs?: Pick<LogEnvironmentOptions, "thresholds" | "unrememberedBytesMax">;
  readonly metadata?: Partial<MetadataSlices>;
  readonly fetcher?: { readonly syncWaitMsMax?: number };
}
