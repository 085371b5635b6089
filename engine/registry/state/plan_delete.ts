import { RegistryCode, RegistryError, subjectNotFound, versionNotFound } from "./errors.ts";
import { reservationAbove } from "./id_reservation.ts";
import type { Change, Plan } from "./model.ts";
import { requireWritable } from "./plan_settings.ts";
import type { RegistryState, StoredVersion } from "./registry_state.ts";

/** Throws RegistryError. The result is the deleted version numbers. */
export function planDeleteSubject(state: RegistryState, subject: string, isPermanent: boolean): Plan<number[]> {
  const all = state.versions(subject, true);
  const live = state.versions(subject, false);
  if (all.length === 0) throw subjectNotFound(subject);
  if (isPermanent && live.length > 0) {
    const text = `Subject '${subject}' was not deleted first before being permanently deleted`;
    throw new RegistryError(RegistryCode.SUBJECT_NOT_SOFT_DELETED, text);
  }
  if (!isPermanent && live.length === 0) {
    const text = `Subject '${subject}' was soft deleted. Set permanent=true to delete permanently`;
    throw new RegistryError(RegistryCode.SUBJECT_SOFT_DELETED, text);
  }
  requireWritable(state, subject);
  const doomed = isPermanent ? all : live;
  requireUnreferenced(state, doomed, isPermanent);
  const result = doomed.map(({ version }) => version);
  if (!isPermanent) return { changes: [{ kind: "deleteSubject", subject, version: all.at(-1)!.version }], result };
  const changes = removalOf(state, doomed);
  if (state.ownConfig(subject) !== undefined) changes.push({ kind: "config", subject, value: null });
  if (state.ownMode(subject) !== undefined) changes.push({ kind: "mode", subject, value: null });
  return { changes, result };
}

/** Throws RegistryError. */
export function planDeleteVersion(
  state: RegistryState,
  subject: string,
  version: number | "latest",
  isPermanent: boolean,
): Plan<number> {
  if (state.latest(subject, true) === undefined) throw subjectNotFound(subject);
  const stored = version === "latest" ? state.latest(subject, isPermanent) : state.version(subject, version);
  if (stored === undefined) throw version === "latest" ? subjectNotFound(subject) : versionNotFound(version);
  const what = `Subject '${subject}' Version ${stored.version}`;
  if (isPermanent && !stored.deleted) {
    const text = `${what} was not deleted first before being permanently deleted`;
    throw new RegistryError(RegistryCode.VERSION_NOT_SOFT_DELETED, text);
  }
  if (!isPermanent && stored.deleted) {
    const text = `${what} was soft deleted. Set permanent=true to delete permanently`;
    throw new RegistryError(RegistryCode.VERSION_SOFT_DELETED, text);
  }
  requireWritable(state, subject);
  requireUnreferenced(state, [stored], isPermanent);
  const softly: Change = { kind: "version", value: { ...stored, deleted: true } };
  return { changes: isPermanent ? removalOf(state, [stored]) : [softly], result: stored.version };
}

/** The reservation that is needed so that the highest id outlasts the removal of `doomed`, if any. */
export function keepHighestId(state: RegistryState, doomed: readonly StoredVersion[]): Change[] {
  const { highestId, reservedId } = state;
  const removed = new Set(doomed);
  const isKept =
    highestId === reservedId ||
    state
      .withId(highestId)
      .values()
      .some((each) => !removed.has(each));
  return isKept ? [] : [reservationAbove(highestId)];
}

/** The reservation comes first, because a long list takes several batches. */
function removalOf(state: RegistryState, doomed: readonly StoredVersion[]): Change[] {
  const removals = doomed
    .toReversed()
    .map(({ subject, version }): Change => ({ kind: "removeVersion", subject, version }));
  return [...keepHighestId(state, doomed), ...removals];
}

/** A soft-deleted schema still decodes messages, so what it references cannot be deleted permanently. */
function requireUnreferenced(state: RegistryState, doomed: readonly StoredVersion[], isPermanent: boolean): void {
  const alsoDeleted = new Set(doomed);
  for (const stored of doomed) {
    for (const referrer of state.referrersOf(stored)) {
      if (alsoDeleted.has(referrer) || (referrer.deleted && !isPermanent)) continue;
      const what = `One or more references exist to version ${stored.version} of subject '${stored.subject}'`;
      const advice = `${isPermanent ? "permanently " : ""}delete the schema with id ${referrer.id} first`;
      throw new RegistryError(RegistryCode.STILL_REFERENCED, `${what}: ${advice}`);
    }
  }
}
