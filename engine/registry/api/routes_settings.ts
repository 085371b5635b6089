/** The routes under /config and /mode. Without a subject they are about the whole registry. */
import { RegistryCode, RegistryError } from "../state/errors.ts";
import { LEVELS, MODES } from "../state/model.ts";
import type { SubjectConfig } from "../state/model.ts";
import { planConfig, planDeleteConfig, planDeleteMode, planMode } from "../state/plan_settings.ts";
import { flag, jsonBody, subjectNamed } from "./call.ts";
import type { ApiCall } from "./call.ts";

export function getConfig(call: ApiCall): SubjectConfig {
  const subject = subjectOf(call, "Describe");
  if (subject === null || flag(call, "defaultToGlobal")) return call.state.config(subject);
  const own = call.state.ownConfig(subject);
  if (own !== undefined) return own;
  const text = `Subject '${subject}' does not have subject-level compatibility configured`;
  throw new RegistryError(RegistryCode.NO_SUBJECT_CONFIG, text);
}

export async function putConfig(call: ApiCall): Promise<object> {
  const subject = subjectOf(call, "AlterConfigs");
  const { compatibility = null, normalize = null, ...others } = jsonBody(call);
  const level = LEVELS.find((each) => typeof compatibility === "string" && each === compatibility.toUpperCase());
  // Clients send the settings that they leave alone as null or false, and some repeat the level under its other name.
  const isSet = (name: string): boolean =>
    others[name] !== null && others[name] !== false && !(name === "compatibilityLevel" && others[name] === level);
  const unknown = Object.keys(others).find(isSet);
  if (unknown !== undefined || (normalize !== null && typeof normalize !== "boolean")) {
    const supported = 'a config has "compatibility" and the boolean "normalize"';
    throw new RegistryError(RegistryCode.UNPROCESSABLE, `${unknown ?? "normalize"} cannot be set so: ${supported}`);
  }
  if (compatibility === null && normalize === null)
    return { compatibility: call.state.config(subject).compatibilityLevel };
  if (level === undefined && compatibility !== null) {
    throw new RegistryError(RegistryCode.INVALID_LEVEL, `Invalid compatibility level. Valid are ${LEVELS.join(", ")}`);
  }
  const given = { ...(level !== undefined && { compatibilityLevel: level }), ...(normalize !== null && { normalize }) };
  await call.change(() => planConfig(call.state, subject, given));
  return { compatibility: level, normalize: normalize ?? undefined };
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
  const mode = MODES.find((each) => typeof given === "string" && each === given.toUpperCase());
  if (mode === undefined)
    throw new RegistryError(RegistryCode.INVALID_MODE, `Invalid mode. Valid are ${MODES.join(", ")}`);
  if (mode === "IMPORT") call.permissions.requireAdministrator(); // all subjects share the ids
  await call.change(() => planMode(call.state, subject, mode, flag(call, "force")));
  return { mode };
}

export async function deleteMode(call: ApiCall): Promise<object> {
  const subject = subjectOf(call, "AlterConfigs");
  return { mode: await call.change(() => planDeleteMode(call.state, subject)) };
}

/** Every user may read the global settings. */
function subjectOf({ args: [name], permissions }: ApiCall, operation: "Describe" | "AlterConfigs"): string | null {
  const subject = name === undefined ? null : subjectNamed(name);
  if (subject !== null) permissions.require(operation, subject);
  else if (operation === "AlterConfigs") permissions.requireAdministrator();
  return subject;
}
