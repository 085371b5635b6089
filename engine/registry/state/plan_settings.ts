/** Changes of compatibility levels and modes. A null subject means the whole registry. All throw RegistryError. */
import { notPermitted, subjectNotFound } from "./errors.ts";
import type { Mode, Plan, SubjectConfig } from "./model.ts";
import type { RegistryState } from "./registry_state.ts";

export function requireWritable(state: RegistryState, subject: string | null): void {
  if (!state.mode(subject).startsWith("READONLY")) return;
  throw notPermitted(`${subject === null ? "The registry" : `Subject ${subject}`} is in read-only mode`);
}

export function planConfig(state: RegistryState, subject: string | null, given: SubjectConfig): Plan<null> {
  requireWritable(state, subject);
  // Karapace cannot read a config without a level.
  const { compatibilityLevel } = state.config(subject);
  const value = { compatibilityLevel, ...state.ownConfig(subject), ...given };
  return { changes: [{ kind: "config", subject, value }], result: null };
}

/** The result is the config that applied before. */
export function planDeleteConfig(state: RegistryState, subject: string | null): Plan<SubjectConfig> {
  const own = state.ownConfig(subject);
  if (subject !== null && own === undefined) throw subjectNotFound(subject);
  requireWritable(state, subject);
  return { changes: [{ kind: "config", subject, value: null }], result: own ?? state.config(null) };
}

export function planMode(state: RegistryState, subject: string | null, mode: Mode, isForced: boolean): Plan<null> {
  if (mode === "IMPORT" && state.mode(subject) !== "IMPORT" && !isForced) {
    const subjects = subject === null ? [...state.subjects()] : [subject];
    if (subjects.some((each) => state.latest(each, false) !== undefined)) {
      throw notPermitted("Cannot import since found existing subjects: add ?force=true to import beside them");
    }
  }
  return { changes: [{ kind: "mode", subject, value: mode }], result: null };
}

/** The result is the mode that applied before. */
export function planDeleteMode(state: RegistryState, subject: string | null): Plan<Mode> {
  const own = state.ownMode(subject);
  if (subject !== null && own === undefined) throw subjectNotFound(subject);
  return { changes: [{ kind: "mode", subject, value: null }], result: own ?? state.mode(null) };
}
