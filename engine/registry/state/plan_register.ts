import { incompatibilities } from "./compatibility.ts";
import { RegistryCode, RegistryError, notPermitted } from "./errors.ts";
import { reservationAbove } from "./id_reservation.ts";
import { findAmong } from "./lookup.ts";
import type { Candidate } from "./lookup.ts";
import { NUMBER_MAX, isSameContent } from "./model.ts";
import type { Plan, SchemaContent, SubjectVersion } from "./model.ts";
import { missingReference } from "./parsed_schemas.ts";
import type { PlanContext } from "./plan_context.ts";
import { requireWritable } from "./plan_settings.ts";
import type { RegistryState } from "./registry_state.ts";

export interface Registration {
  readonly subject: string;
  readonly candidate: Candidate;
  /** Null: the registry chooses. */
  readonly id: number | null;
  readonly version: number | null;
}

/** Rejects with RegistryError or SchemaError. A schema that the subject already has changes nothing, in any mode. */
export async function planRegistration(context: PlanContext, wanted: Registration): Promise<Plan<SubjectVersion>> {
  const { state } = context;
  const { candidate, id, subject } = wanted;
  const live = state.versions(subject, false);
  const asked = live.filter((each) => (id ?? each.id) === each.id && (wanted.version ?? each.version) === each.version);
  const present = await findAmong(context, asked, candidate);
  if (present !== undefined) return { changes: [], result: present };
  requireWritable(state, subject);
  if (state.mode(subject) === "IMPORT") return planImport(context, wanted);
  if (id !== null) throw notPermitted(`Subject ${subject} is not in import mode: leave the id out, or PUT /mode first`);
  const version = nextVersion(state, subject);
  if ((wanted.version ?? version) !== version) {
    throw new RegistryError(RegistryCode.INVALID_SCHEMA, `The next version of subject '${subject}' is ${version}`);
  }
  const deleted = candidate.references.find((each) => state.version(each.subject, each.version)!.deleted);
  if (deleted !== undefined) throw missingReference(deleted.subject, deleted.version);
  const problems = await incompatibilities(context, candidate.schema, live, state.config(subject).compatibilityLevel);
  if (problems.length > 0) {
    const what = `Schema being registered is incompatible with an earlier schema for subject "${subject}"`;
    throw new RegistryError(RegistryCode.INCOMPATIBLE, `${what}, details: [${problems.join(", ")}]`);
  }
  // A client that knows nothing of data contracts must not drop a rule, such as the encryption of a field.
  const { metadata = live.at(-1)?.metadata, ruleSet = live.at(-1)?.ruleSet } = candidate;
  const content = { ...contentOf(candidate), metadata, ruleSet };
  const value = { ...content, subject, version, id: idFor(state, content), deleted: false };
  return { changes: [{ kind: "version", value }], result: value };
}

/** An import skips the compatibility check, and overwrites neither an id nor a version. */
async function planImport(context: PlanContext, wanted: Registration): Promise<Plan<SubjectVersion>> {
  const { state } = context;
  const { candidate, id, subject } = wanted;
  if (id === null) throw notPermitted(`Subject ${subject} is in import mode: give an id, or PUT /mode with READWRITE`);
  const holders = [...state.withId(id)];
  const same = await findAmong(context, holders, candidate);
  if (holders.length > 0 && same === undefined) {
    throw notPermitted(`Overwrite new schema with id ${id} is not permitted: that id belongs to another schema`);
  }
  const version = wanted.version ?? nextVersion(state, subject);
  const taken = state.version(subject, version);
  if (taken !== undefined && taken.id !== id) {
    throw notPermitted(`Version ${version} of subject '${subject}' has id ${taken.id}: delete it permanently first`);
  }
  const value = { ...contentOf(same ?? candidate), subject, version, id, deleted: false };
  const moved = id === state.reservedId ? [reservationAbove(state.highestId)] : [];
  return { changes: [...moved, { kind: "version", value }], result: value };
}

function contentOf({ metadata, references, ruleSet, text, type }: SchemaContent): SchemaContent {
  return { type, text, references, metadata, ruleSet };
}

function nextVersion(state: RegistryState, subject: string): number {
  const last = state.latest(subject, true)?.version ?? 0;
  if (last === NUMBER_MAX) throw notPermitted(`Subject '${subject}' has used its last version number`);
  return last + 1;
}

/** The same content has the same id in all subjects. */
function idFor(state: RegistryState, content: SchemaContent): number {
  for (const stored of state.withText(content.text)) {
    if (isSameContent(stored, content) && hasOneText(state, stored)) return stored.id;
  }
  if (state.highestId === NUMBER_MAX) throw notPermitted("The highest id is used: register in import mode, with an id");
  return state.highestId + 1;
}

/** False for an id that another registry gave to several schemas. */
function hasOneText(state: RegistryState, { id, text }: SubjectVersion): boolean {
  for (const stored of state.withId(id)) if (stored.text !== text) return false;
  return true;
}
