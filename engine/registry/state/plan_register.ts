import { assert } from "../../core/base/assert.ts";
import { incompatibilities } from "./compatibility.ts";
import { RegistryCode, RegistryError, notPermitted } from "./errors.ts";
import { reservationAbove } from "./id_reservation.ts";
import { findAmong } from "./lookup.ts";
import { validSchemaOf } from "./candidate.ts";
import type { Candidate } from "./candidate.ts";
import { namesVersion, nextContract } from "./contracts.ts";
import { NUMBER_MAX } from "./model.ts";
import type { Plan, SchemaContent, SubjectVersion } from "./model.ts";
import { missingReference } from "./parsed_schemas.ts";
import type { PlanContext } from "./plan_context.ts";
import { requireWritable } from "./plan_settings.ts";
import type { RegistryState, StoredVersion } from "./registry_state.ts";

export interface Registration {
  readonly subject: string;
  readonly candidate: Candidate;
  /** Null: the registry chooses. */
  readonly id: number | null;
  /** "latest": unless the schema is the latest version, it becomes a new one. */
  readonly version: number | "latest" | null;
}

/** Rejects with RegistryError or SchemaError. A schema that the subject already has changes nothing, in any mode. */
export async function planRegistration(context: PlanContext, wanted: Registration): Promise<Plan<SubjectVersion>> {
  const { state } = context;
  const { candidate, id, subject } = wanted;
  const live = state.versions(subject, false);
  const present = await findPresent(context, live, wanted);
  if (present !== undefined) return { changes: [], result: present };
  requireWritable(state, subject);
  if (state.mode(subject) === "IMPORT") return planImport(context, wanted);
  if (id !== null) throw notPermitted(`Subject ${subject} is not in import mode: leave the id out, or PUT /mode first`);
  const version = nextVersion(state, subject);
  if (typeof wanted.version === "number" && wanted.version !== version) {
    throw new RegistryError(RegistryCode.INVALID_SCHEMA, `The next version of subject '${subject}' is ${version}`);
  }
  const missing = candidate.references.find((each) => state.version(each.subject, each.version)?.deleted !== false);
  if (missing !== undefined) throw missingReference(missing.subject, missing.version);
  const schema = validSchemaOf(context, candidate, state.config(subject).validateNewSchemas !== false);
  const problems = await incompatibilities(context, schema, live, subject);
  if (problems.length > 0) {
    const what = `Schema being registered is incompatible with an earlier schema for subject "${subject}"`;
    throw new RegistryError(RegistryCode.INCOMPATIBLE, `${what}, details: [${problems.join(", ")}]`);
  }
  const content = {
    ...contentOf(candidate),
    ...nextContract(candidate, live.at(-1) ?? {}, version, wanted.version !== null),
  };
  const value = { ...withId(state, content), subject, version, deleted: false };
  assert(state.version(subject, version) === undefined, "a new version overwrites one", version);
  return { changes: [{ kind: "version", value }], result: value };
}

async function findPresent(
  context: PlanContext,
  live: readonly StoredVersion[],
  { candidate, id, subject, version }: Registration,
): Promise<StoredVersion | undefined> {
  const latest = live.at(-1);
  const number = version === "latest" ? latest?.version : version;
  const asked = live.filter((each) => (id ?? each.id) === each.id && (number ?? each.version) === each.version);
  const match = await findAmong(context, asked, candidate, latest);
  if (match?.indexes !== "tolerated") return match?.indexes === "same" ? match.stored : undefined;
  // The producer gets a new version with its own message indexes, if that rolls nothing back.
  const canReplace =
    match.stored === latest &&
    id === null &&
    typeof version !== "number" &&
    context.state.mode(subject) === "READWRITE";
  return canReplace ? undefined : match.stored;
}

/** An import skips validation and the compatibility check, and overwrites neither an id nor a version. */
async function planImport(context: PlanContext, wanted: Registration): Promise<Plan<SubjectVersion>> {
  const { state } = context;
  const { candidate, id, subject } = wanted;
  if (id === null) throw notPermitted(`Subject ${subject} is in import mode: give an id, or PUT /mode with READWRITE`);
  const holders = state.contents.ofId(id);
  let match = await findAmong(context, holders, candidate);
  // Holders of one content differ only in their version numbers.
  if (match === undefined && namesVersion(candidate))
    match = await findAmong(context, [...state.withId(id)], candidate);
  const same = match?.indexes === "different" ? undefined : match?.stored;
  if (holders.length > 0 && same === undefined) {
    throw notPermitted(`Overwrite new schema with id ${id} is not permitted: that id belongs to another schema`);
  }
  const version = typeof wanted.version === "number" ? wanted.version : nextVersion(state, subject);
  const taken = state.version(subject, version);
  if (taken !== undefined && taken.id !== id) {
    throw notPermitted(`Version ${version} of subject '${subject}' has id ${taken.id}: delete it permanently first`);
  }
  const value = { ...contentOf(same ?? imported(context, candidate)), subject, version, id, deleted: false };
  const moved = id === state.reservedId ? [reservationAbove(state.highestId)] : [];
  return { changes: [...moved, { kind: "version", value }], result: value };
}

/** Registries print Protobuf differently, and the GUID in existing records is a hash of the other one's text. */
function imported(context: PlanContext, candidate: Candidate): SchemaContent {
  const { content, normalizedBy } = candidate.submission;
  const isProtoText = validSchemaOf(context, candidate, false).indexLayout?.().form === "text";
  return isProtoText && normalizedBy !== "client" ? { ...candidate, text: content.text } : candidate;
}

function contentOf({ mapEntries, md5, metadata, references, ruleSet, text, type }: SchemaContent): SchemaContent {
  return { type, text, references, metadata, ruleSet, mapEntries, md5 };
}

function nextVersion(state: RegistryState, subject: string): number {
  const last = state.latest(subject, true)?.version ?? 0;
  if (last === NUMBER_MAX) throw notPermitted(`Subject '${subject}' has used its last version number`);
  return last + 1;
}

/** The same content has the same id in all subjects. */
function withId(state: RegistryState, content: SchemaContent): SchemaContent & { readonly id: number } {
  for (const stored of state.contents.ofContent(content)) {
    if (hasOneText(state, stored)) return { ...contentOf(stored), id: stored.id };
  }
  if (state.highestId === NUMBER_MAX) throw notPermitted("The highest id is used: register in import mode, with an id");
  const id = state.highestId + 1;
  assert(state.withId(id).size === 0 && id > state.reservedId, "a new id is in use", id);
  return { ...content, id };
}

/** False for an id that another registry gave to several schemas. */
function hasOneText(state: RegistryState, { id, text }: SubjectVersion): boolean {
  return state.contents.ofId(id).every((stored) => stored.text === text);
}
