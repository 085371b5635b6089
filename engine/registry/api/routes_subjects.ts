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

/** The subjects that match `subjectPrefix` and that the user may see, including soft-deleted ones, in order. */
export function visibleSubjects({ permissions, query, state }: ApiCall): string[] {
  const prefix = (query.get("subjectPrefix") ?? "").replace(/^:[*.]:/, "");
  return [...state.subjects()].filter((each) => each.startsWith(prefix) && permissions.may("Describe", each)).sort();
}

export function listSubjects(call: ApiCall): string[] {
  const [withDeleted, onlyDeleted] = [flag(call, "deleted"), flag(call, "deletedOnly")];
  const isListed = (subject: string): boolean =>
    call.state.latest(subject, false) === undefined ? withDeleted || onlyDeleted : !onlyDeleted;
  return pageOf(call, visibleSubjects(call).filter(isListed));
}

export function listVersions(call: ApiCall): number[] {
  const onlyDeleted = flag(call, "deletedOnly");
  const versions = versionsOf(call, describedSubject(call), onlyDeleted || flag(call, "deleted"));
  const listed = versions.filter(({ deleted }) => deleted || !onlyDeleted);
  return pageOf(call, listed).map(({ version }) => version);
}

export function getVersion(call: ApiCall): object {
  const stored = namedVersion(call, flag(call, "deleted"));
  return versionResponse(stored, textFor(call, stored));
}

export function getVersionText(call: ApiCall): RawBody {
  return new RawBody(textFor(call, namedVersion(call, flag(call, "deleted"))));
}

export function listReferrers(call: ApiCall): number[] {
  const referrers = [...call.state.referrersOf(namedVersion(call, true))];
  const visible = referrers.filter(({ deleted, subject }) => !deleted && call.permissions.may("Describe", subject));
  const ids = [...new Set(visible.map(({ id }) => id))].sort((one, other) => one - other);
  return pageOf(call, ids);
}

export async function register(call: ApiCall): Promise<object> {
  const subject = subjectNamed(call.args[0]!);
  call.permissions.require("Write", subject);
  const body = jsonBody(call);
  const [id, version] = [optionalNumber(body, "id"), optionalNumber(body, "version")];
  const stored = await call.change(() =>
    planRegistration(call, { subject, id, version, candidate: candidateIn(call, body, subject) }),
  );
  return versionResponse(stored, stored.text);
}

export async function lookUp(call: ApiCall): Promise<object> {
  const subject = describedSubject(call);
  const body = jsonBody(call);
  const versions = versionsOf(call, subject, flag(call, "deleted"));
  const stored = body["schema"] === "" ? undefined : await findAmong(call, versions, candidateIn(call, body, subject));
  if (stored === undefined) throw new RegistryError(RegistryCode.SCHEMA_NOT_FOUND, "Schema not found");
  return versionResponse(stored, textFor(call, stored));
}

export function deleteSubject(call: ApiCall): Promise<number[]> {
  const subject = subjectNamed(call.args[0]!);
  call.permissions.require("Delete", subject);
  return call.change(() => planDeleteSubject(call.state, subject, flag(call, "permanent")));
}

export function deleteVersion(call: ApiCall): Promise<number> {
  const [subject, version] = [subjectNamed(call.args[0]!), versionNamed(call.args[1]!)];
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
  const { schema } = candidateIn(call, jsonBody(call), subject);
  const messages = await incompatibilities(call, schema, earlier, state.config(subject).compatibilityLevel);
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

function namedVersion(call: ApiCall, withDeleted: boolean): StoredVersion {
  const [subject, version] = [describedSubject(call), versionNamed(call.args[1]!)];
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
