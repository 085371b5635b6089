/** Finds a client's schema among the stored ones. */
import type { Schema } from "../formats/schema.ts";
import { hasSameContract, hasSameReferences } from "./model.ts";
import type { SchemaContent } from "./model.ts";
import { missingReference } from "./parsed_schemas.ts";
import type { PlanContext } from "./plan_context.ts";
import type { StoredVersion } from "./registry_state.ts";

/** A client's schema, with the text that would be stored. */
export interface Candidate extends SchemaContent {
  readonly schema: Schema;
}

/** Throws SchemaError. The reference version -1 stands for the latest. */
export function candidateOf({ schemas, state }: PlanContext, given: SchemaContent, isNormalized: boolean): Candidate {
  const references = given.references.map(({ name, subject, version }) => {
    const found = version === -1 ? state.latest(subject, false) : state.version(subject, version);
    if (found === undefined) throw missingReference(subject, version);
    return { name, subject, version: found.version };
  });
  const schema = schemas.parse({ ...given, references });
  return { ...given, references, schema, text: isNormalized ? schema.normalizedText() : schema.text };
}

/**
 * Returns the latest of `versions` that is the candidate. Other registries reorder what they store, so one that differs
 * only in meaningless order will do if none matches exactly. A candidate without a data contract matches any.
 */
export async function findAmong(
  { paced, schemas }: PlanContext,
  versions: readonly StoredVersion[],
  candidate: Candidate,
): Promise<StoredVersion | undefined> {
  const hasContract = candidate.metadata !== undefined || candidate.ruleSet !== undefined;
  const fits = (stored: StoredVersion): boolean =>
    stored.type === candidate.type &&
    hasSameReferences(stored, candidate) &&
    (!hasContract || hasSameContract(stored, candidate));
  const exact = versions.findLast((stored) => stored.text === candidate.text && fits(stored));
  if (exact !== undefined || versions.length === 0) return exact;
  const text = await paced(() => candidate.schema.comparableText());
  for (const stored of versions.toReversed()) {
    if (await paced(() => fits(stored) && schemas.comparableTextOf(stored) === text)) return stored;
  }
  return undefined;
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
