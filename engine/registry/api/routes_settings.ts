/** The routes under /config and /mode. Without a subject they are about the whole registry. */
import { RegistryCode, RegistryError } from "../state/errors.ts";
import { MODES, SETTINGS } from "../state/model.ts";
import type { SubjectConfig } from "../state/model.ts";
import { planConfig, planDeleteConfig, planDeleteMode, planMode } from "../state/plan_settings.ts";
import { flag, jsonBody, subjectNamed } from "./call.ts";
import type { ApiCall } from "./call.ts";

export function getConfig(call: ApiCall): SubjectConfig {
  const subject = subjectOf(call, "Describe");
  if (subject === null || flag(call, "defaultToGlobal")) return call.state.config(subject);
  const own = call.state.ownConfig(subject);
  if (own !== undefined) return { compatibilityLevel: call.state.config(subject).compatibilityLevel, ...own };
  const text = `Subject '${subject}' does not have subject-level compatibility configured`;
  throw new RegistryError(RegistryCode.NO_SUBJECT_CONFIG, text);
}

export async function putConfig(call: ApiCall): Promise<object> {
  const subject = subjectOf(call, "AlterConfigs");
  const { compatibility, compatibilityLevel: repeated, ...others } = jsonBody(call);
  // Some clients repeat the level under the name that responses use.
  if (repeated != null && repeated !== upperCased(compatibility)) throw unsupported("compatibilityLevel");
  const entries = Object.entries({
    ...others,
    ...(compatibility !== undefined && { compatibilityLevel: compatibility }),
  });
  if (entries.length === 0) return { compatibility: call.state.config(subject).compatibilityLevel };
  const given = Object.fromEntries(entries.map(([name, value]) => [name, settingOf(name, upperCased(value))]));
  const { compatibilityLevel, ...rest } = await call.change(() => planConfig(call.state, subject, given));
  return { compatibility: compatibilityLevel, ...rest };
}

/** Null removes a setting. An unsupported one can only be switched off. */
function settingOf(name: string, value: unknown): unknown {
  const allowed = Object.hasOwn(SETTINGS, name) ? SETTINGS[name]! : undefined;
  if (value === null || (allowed === undefined && value === false)) return null;
  if (allowed === undefined) throw unsupported(name);
  if (allowed.some((each) => each === value)) return value;
  const [code, what] =
    name === "compatibilityLevel"
      ? [RegistryCode.INVALID_LEVEL, "compatibility level"]
      : [RegistryCode.UNPROCESSABLE, name];
  throw new RegistryError(code, `Invalid ${what}. Valid are ${allowed.join(", ")}`);
}

function upperCased(value: unknown): unknown {
  return typeof value === "string" ? value.toUpperCase() : value;
}

function unsupported(name: string): RegistryError {
  const supported = "compatibility, compatibilityPolicy, normalize and validateNewSchemas";
  return new RegistryError(RegistryCode.UNPROCESSABLE, `${name} cannot be set: a config has ${supported}`);
}

export function deleteConfig(call: ApiCall): Promise<SubjectConfig> {
  const subject = subjectOf(call, "AlterConfigs");
  return call.change(() => planDeleteConfig(call.state, subject));
}

export function getMode(call: ApiCall): object {
  const subject = subjectOf(call, "Describe");
  const mode =
    subject === null || flag(call, "defaultToGlobal") ? call.state.mode(subject) : call.state.ownMode(subject);
  if (mode !== undefined) return { mode };
  const text = `Subject '${subject}' does not have subject-level mode configured`;
  throw new RegistryError(RegistryCode.NO_SUBJECT_MODE, text);
}

export async function putMode(call: ApiCall): Promise<object> {
  const subject = subjectOf(call, "AlterConfigs");
  const given = jsonBody(call)["mode"];
  const mode = MODES.find((each) => each === upperCased(given));
  if (mode === undefined)
    throw new RegistryError(RegistryCode.INVALID_MODE, `Invalid mode. Valid are ${MODES.join(", ")}`);
  if (mode === "IMPORT") call.permissions.requireAdministrator(); // all subjects share the ids
  await call.change(() => planMode(call.state, subject, mode, flag(call, "force")));
  return { mode };
}

export async function deleteMode(call: ApiCall): Promise<object> {
  const subject = subjectOf(call, "AlterConfigs");
  return { mode: await call.change(() => planDeleteMode(call.state, subject, flag(call, "recursive"))) };
}

/** Every user may read the global settings. */
function subjectOf({ args: [name], permissions }: ApiCall, operation: "Describe" | "AlterConfigs"): string | null {
  const subject = name === undefined ? null : subjectNamed(name);
  if (subject !== null) permissions.require(operation, subject);
  else if (operation === "AlterConfigs") permissions.requireAdministrator();
  return subject;
}
