/** The routes under /subjects and /compatibility. */
import { incompatibilities } from "../state/compatibility.ts";
import { RegistryCode, RegistryError, subjectNotFound, versionNotFound } from "../state/errors.ts";
import { findAmong } from "../state/lookup.ts";
import { isPositiveInt } from "../state/model.ts";
import { planDeleteSubject, planDeleteVersion } from "../state/plan_delete.ts";
import { planRegistration } from "../state/plan_register.ts";
import type { StoredVersion } from "../state/registry_state.ts";
import { RawBody, candidateIn, flag, jsonBody, pageOf, subjectNamed, versionNamed } from "./call.ts";
import type { ApiCall } from "./call.ts";
import { textFor, versionResponse } from "./responses.ts";
import { validSchemaOf } from "../state/candidate.ts";
import { propertiesOf } from "../state/contracts.ts";
import { compareText, sortSteps } from "../../core/base/sort_steps.ts";

/** The subjects that match `subjectPrefix` and that the user may see, including soft-deleted ones, in order. */
const SUBJECTS_PER_STEP = 256;

/** Calls `visit` for each subject that the user may see, in order. Other requests run in between. */
export async function visitSubjects(call: ApiCall, visit: (subject: string) => void): Promise<void> {
  const { paced, permissions, query, state } = call;
  const prefix = (query.get("subjectPrefix") ?? "").replace(/^:[*.]:/, "");
  const matching = [...state.subjects()].filter((each) => each.startsWith(prefix));
  const steps = sortSteps(matching, compareText);
  let step = steps.next();
  while (step.done !== true) step = await paced(() => steps.next());
  const sorted = step.value;
  for (let at = 0; at < sorted.length; at += SUBJECTS_PER_STEP) {
    await paced(() => {
      for (const subject of sorted.slice(at, at + SUBJECTS_PER_STEP)) {
        if (state.latest(subject, true) !== undefined && permissions.may("Describe", subject)) visit(subject);
      }
    });
  }
}

export async function listSubjects(call: ApiCall): Promise<string[]> {
  const withDeleted = flag(call, "deleted");
  const onlyDeleted = flag(call, "deletedOnly");
  const listed: string[] = [];
  await visitSubjects(call, (subject) => {
    if (call.state.latest(subject, false) === undefined ? withDeleted || onlyDeleted : !onlyDeleted)
      listed.push(subject);
  });
  return pageOf(call, listed);
}

export function listVersions(call: ApiCall): number[] {
  const onlyDeleted = flag(call, "deletedOnly");
  const negates = flag(call, "deletedAsNegative");
  const versions = versionsOf(call, describedSubject(call), negates || onlyDeleted || flag(call, "deleted"));
  const listed = versions.filter(({ deleted }) => deleted || negates || !onlyDeleted);
  return pageOf(call, listed).map(({ deleted, version }) => (deleted && negates ? -version : version));
}

export function getLatestWithMetadata(call: ApiCall): object {
  const keys = call.query.getAll("key");
  const values = call.query.getAll("value");
  if (keys.length !== values.length) throw new RegistryError(RegistryCode.BAD_REQUEST, "Give one value for each key");
  const stored = versionsOf(call, describedSubject(call), flag(call, "deleted")).findLast(
    (each) => each.metadata !== undefined && keys.every((key, at) => String(propertiesOf(each)[key]) === values[at]),
  );
  if (stored === undefined) throw new RegistryError(RegistryCode.SCHEMA_NOT_FOUND, "Schema not found");
  return versionResponse(stored, textFor(call, stored));
}

export function getVersion(call: ApiCall): object {
  const stored = shownVersion(call);
  return versionResponse(stored, textFor(call, stored));
}

export function getVersionText(call: ApiCall): RawBody {
  return new RawBody(textFor(call, shownVersion(call)));
}

export function listReferrers(call: ApiCall): number[] {
  const referrers = [...call.state.referrersOf(namedVersion(call, true))];
  const visible = referrers.filter(
    ({ deleted, subject }) => (!deleted || flag(call, "deleted")) && call.permissions.may("Describe", subject),
  );
  const ids = [...new Set(visible.map(({ id }) => id))].sort((one, other) => one - other);
  return pageOf(call, ids);
}

export async function register(call: ApiCall): Promise<object> {
  const subject = subjectNamed(call.args[0]!);
  call.permissions.require("Write", subject);
  const body = jsonBody(call);
  const id = optionalNumber(body, "id");
  const version = body["version"] === -1 ? "latest" : optionalNumber(body, "version");
  const stored = await call.change(() => {
    const candidate = candidateIn(call, withLatestSchema(call, body, subject), subject);
    return planRegistration(call, { subject, id, version, candidate });
  });
  const present = call.state.version(subject, stored.version);
  if (present === stored && version !== "latest") call.dependsOnlyOn(present);
  return versionResponse(stored, textFor(call, stored));
}

/** A registration without a schema changes only the contract of the latest version. */
function withLatestSchema(
  { state }: ApiCall,
  body: Readonly<Record<string, unknown>>,
  subject: string,
): Readonly<Record<string, unknown>> {
  const changesContract = (body["schema"] ?? "") === "" && (body["metadata"] ?? body["ruleSet"]) != null;
  const latest = changesContract ? state.latest(subject, false) : undefined;
  return latest === undefined
    ? body
    : { ...body, schema: latest.text, schemaType: latest.type, references: latest.references };
}

export async function lookUp(call: ApiCall): Promise<object> {
  const subject = describedSubject(call);
  const body = jsonBody(call);
  const versions = versionsOf(call, subject, flag(call, "deleted"));
  const candidate = body["schema"] === "" ? undefined : candidateIn(call, body, subject);
  const match = candidate && (await findAmong(call, versions, candidate));
  if (match === undefined) {
    throw candidate?.schema === null
      ? candidate.violation!
      : new RegistryError(RegistryCode.SCHEMA_NOT_FOUND, "Schema not found");
  }
  const { indexes, stored } = match;
  if (indexes === "different") {
    const page = "docs/reference/schema-formats.md#message-indexes";
    const reason = `version ${stored.version} has other message indexes: see ${page}`;
    throw new RegistryError(RegistryCode.SCHEMA_NOT_FOUND, `Schema not found; ${reason}`);
  }
  if (!stored.deleted) call.dependsOnlyOn(stored);
  return versionResponse(stored, textFor(call, stored));
}

export function deleteSubject(call: ApiCall): Promise<number[]> {
  const subject = subjectNamed(call.args[0]!);
  call.permissions.require("Delete", subject);
  return call.change(() => planDeleteSubject(call.state, subject, flag(call, "permanent")));
}

export function deleteVersion(call: ApiCall): Promise<number> {
  const subject = subjectNamed(call.args[0]!);
  const version = versionNamed(call.args[1]!);
  call.permissions.require("Delete", subject);
  return call.change(() => planDeleteVersion(call.state, subject, version, flag(call, "permanent")));
}

/** Without a version, it checks what a registration would. */
export async function checkCompatibility(call: ApiCall): Promise<object> {
  const { state } = call;
  const subject = describedSubject(call);
  const version = call.args[1] === undefined ? null : versionNamed(call.args[1]);
  const live = state.versions(subject, false);
  const earlier =
    version === null ? live : version === "latest" ? live.slice(-1) : live.filter((each) => each.version === version);
  if (typeof version === "number" && earlier.length === 0) throw versionNotFound(version);
  const validates = state.config(subject).validateNewSchemas !== false;
  const schema = validSchemaOf(call, candidateIn(call, jsonBody(call), subject), validates);
  const messages = await incompatibilities(call, schema, earlier, subject);
  return { is_compatible: messages.length === 0, messages: flag(call, "verbose") ? messages : undefined };
}

function describedSubject({ args, permissions }: ApiCall): string {
  const subject = subjectNamed(args[0]!);
  permissions.require("Describe", subject);
  return subject;
}

function versionsOf({ state }: ApiCall, subject: string, withDeleted: boolean): StoredVersion[] {
  const versions = state.versions(subject, withDeleted);
  if (versions.length === 0) throw subjectNotFound(subject);
  return versions;
}

function shownVersion(call: ApiCall): StoredVersion {
  const stored = namedVersion(call, flag(call, "deleted"));
  if (versionNamed(call.args[1]!) !== "latest") call.dependsOnlyOn(stored);
  return stored;
}

function namedVersion(call: ApiCall, withDeleted: boolean): StoredVersion {
  const subject = describedSubject(call);
  const version = versionNamed(call.args[1]!);
  const latest = call.state.latest(subject, withDeleted);
  if (latest === undefined) throw subjectNotFound(subject);
  const stored = version === "latest" ? latest : call.state.version(subject, version);
  if (stored === undefined || (stored.deleted && !withDeleted)) throw versionNotFound(version);
  return stored;
}

/** Clients send 0 or -1 for a number that is not set. */
function optionalNumber(body: Readonly<Record<string, unknown>>, name: "id" | "version"): number | null {
  const value = body[name] ?? 0;
  if (value === 0 || value === -1) return null;
  if (isPositiveInt(value)) return value;
  throw new RegistryError(RegistryCode.INVALID_SCHEMA, `Invalid schema: ${name} must be between 1 and 2^31-1`);
}
