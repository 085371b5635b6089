/** Changes of compatibility levels and modes. A null subject means the whole registry. All throw RegistryError. */
import { notPermitted, subjectNotFound } from "./errors.ts";
import { DEFAULT_LEVEL } from "./model.ts";
import type { Mode, Plan, SubjectConfig } from "./model.ts";
import type { RegistryState } from "./registry_state.ts";

export function requireWritable(state: RegistryState, subject: string | null): void {
  if (!state.mode(subject).startsWith("READONLY")) return;
  throw notPermitted(`${subject === null ? "The registry" : `Subject ${subject}`} is in read-only mode`);
}

/** A null value removes that setting. The result is the new config. */
export function planConfig(
  state: RegistryState,
  subject: string | null,
  given: Readonly<Record<string, unknown>>,
): Plan<SubjectConfig> {
  requireWritable(state, subject);
  const kept = Object.entries({ ...state.ownConfig(subject), ...given }).filter(([, setting]) => setting !== null);
  // Karapace cannot read a config without a level.
  const compatibilityLevel = subject === null ? DEFAULT_LEVEL : state.config(null).compatibilityLevel;
  const result = { compatibilityLevel, ...Object.fromEntries(kept) };
  return { changes: [{ kind: "config", subject, value: kept.length === 0 ? null : result }], result };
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
export function planDeleteMode(state: RegistryState, subject: string | null, isRecursive: boolean): Plan<Mode> {
  const own = state.ownMode(subject);
  if (subject !== null && own === undefined) throw subjectNotFound(subject);
  const cleared = subject === null && isRecursive ? [...state.subjectsWithMode()] : [subject];
  return {
    changes: cleared.map((each) => ({ kind: "mode", subject: each, value: null })),
    result: own ?? state.mode(null),
  };
}
