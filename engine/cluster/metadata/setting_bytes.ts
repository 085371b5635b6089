/** Estimates the memory of settings in the metadata. Topics' and brokers' configs are bounded by their number. */
import { weightOf } from "../../core/base/weight.ts";
import { ConfigResourceType } from "./image.ts";
import type { ConfigResourceImage } from "./image.ts";

/** The key, the decoded record, and its entries in the indexes of whoever acts on it. */
const PRESERVED_BYTES = 1_400;
const RESOURCE_BYTES = 400;

/** For an ACL, a SCRAM credential, a quota or a delegation token. */
export function preservedBytes(frame: Uint8Array | null | undefined): number {
  return frame == null ? 0 : PRESERVED_BYTES + 3 * frame.length;
}

export function configBytes(resource: ConfigResourceImage | undefined): number {
  const isFree = resource?.type === ConfigResourceType.GROUP || resource?.type === ConfigResourceType.CLIENT_METRICS;
  return isFree && resource.values.size > 0 ? RESOURCE_BYTES + resource.name.length + weightOf(resource) : 0;
}
