/** Finds a client's schema among the stored ones. */
import type { Candidate } from "./candidate.ts";
import { matchesContract } from "./contracts.ts";
import type { Contract } from "./contracts.ts";
import { hasSameReferences } from "./model.ts";
import { fingerprintOf } from "./parsed_schemas.ts";
import type { PlanContext } from "./plan_context.ts";
import type { StoredVersion } from "./registry_state.ts";
import { sha256 } from "../../io/crypto/sha256.ts";
import { orError } from "../formats/schema.ts";

export interface Match {
  readonly stored: StoredVersion;
  /**
   * How its Protobuf message indexes relate to the client's. "tolerated" ones differ for some readers, but clients
   * depend on the match: Confluent's registry makes it, or the id was given out for this schema.
   */
  readonly indexes: "same" | "tolerated" | "different";
}

/**
 * Returns the latest of `versions` that is the candidate. Other registries reorder what they store, so one that differs
 * only in meaningless order will do if none matches exactly. A candidate without references matches any.
 */
export async function findAmong(
  context: PlanContext,
  versions: readonly StoredVersion[],
  candidate: Candidate,
  latest: Contract = {},
): Promise<Match | undefined> {
  const { paced, schemas } = context;
  const { references, schema, text, type } = candidate;
  const fits = (stored: StoredVersion): boolean =>
    stored.type === type &&
    (references.length === 0 || hasSameReferences(stored, candidate)) &&
    matchesContract(candidate, stored, latest);
  const exact = versions.findLast((stored) => stored.text === text && fits(stored));
  if (exact !== undefined) return { stored: exact, indexes: "same" };
  if (schema === null || versions.length === 0) return undefined;
  const fingerprint = await paced(() => fingerprintOf(schema));
  const lossyText = await paced(() => orError(() => schema.lossyText?.(candidate.submission.normalizedBy !== null)));
  const wanted = typeof lossyText === "string" ? [fingerprint, sha256(lossyText)] : [fingerprint];
  const matches: Match[] = [];
  for (const stored of versions.toReversed()) {
    if (!(await paced(() => fits(stored) && wanted.includes(schemas.fingerprint(stored))))) continue;
    const indexes = await paced(() => compareIndexes(context, stored, candidate));
    if (indexes === "same") return { stored, indexes };
    matches.push({ stored, indexes });
  }
  return matches.find(({ indexes }) => indexes === "tolerated") ?? matches[0];
}

function compareIndexes({ schemas }: PlanContext, stored: StoredVersion, candidate: Candidate): Match["indexes"] {
  const { isAmbiguous, shifts } = schemas.layoutOf(stored);
  if (isAmbiguous && stored.mapEntries !== "last") return candidate.shifts === "" ? "same" : "tolerated";
  if (shifts === candidate.shifts) return "same";
  const isNormalForm = candidate.submission.normalizedBy !== null && shifts === "";
  return isNormalForm || shifts === candidate.schema!.indexLayout!().shifts ? "tolerated" : "different";
}

/**
 * The version whose content an id stands for. Another registry may have given the id to several schemas: then the
 * client's subject decides, and otherwise a version that is not deleted.
 */
export function resolveId(versions: Iterable<StoredVersion>, subject: string | null): StoredVersion | undefined {
  let best: StoredVersion | undefined;
  for (const stored of versions) {
    if (!stored.deleted && (subject === null || stored.subject === subject)) return stored;
    if (best === undefined || stored.subject === subject || (best.deleted && best.subject !== subject)) best = stored;
  }
  return best;
}
