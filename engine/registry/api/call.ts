/** One request to the REST API, and the validation of its parameters. All functions throw RegistryError. */
import { isJsonObject } from "../../core/base/json_object.ts";
import { SCHEMA_TYPES } from "../formats/schema.ts";
import { RegistryCode, RegistryError } from "../state/errors.ts";
import { RESERVATION_SUBJECT } from "../state/id_reservation.ts";
import { candidateOf } from "../state/candidate.ts";
import type { Candidate } from "../state/candidate.ts";
import { isInContext, isPositiveInt, isReference } from "../state/model.ts";
import type { Plan } from "../state/model.ts";
import type { PlanContext } from "../state/plan_context.ts";
import type { RegistryPermissions } from "./permissions.ts";
import type { StoredVersion } from "../state/registry_state.ts";

export interface ApiCall extends PlanContext {
  /** The decoded path segments that the route's asterisks matched. */
  readonly args: readonly string[];
  readonly query: URLSearchParams;
  readonly body: string;
  readonly permissions: RegistryPermissions;
  readonly clusterId: string;
  /** Makes the plan while no other is made, and resolves when its changes are committed. */
  readonly change: <Result>(plan: () => Plan<Result> | Promise<Plan<Result>>) => Promise<Result>;
  /** Declares that the response depends only on this version, so it need not wait for later writes. */
  readonly dependsOnlyOn: (stored: StoredVersion) => void;
}

/** A response body that is sent as it is. Any other result of a handler is sent as JSON. */
export class RawBody {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

export type Handler = (call: ApiCall) => unknown;

const SUBJECT_LENGTH_MAX = 1_000;
/** Of `metadata` and `ruleSet`, which are compared and written recursively. */
const CONTRACT_DEPTH_MAX = 16;
const DEFAULT_CONTEXT = ":.:";

/** The port adds this parameter, because headers are not forwarded to the leader. */
export const CLIENT_LANGUAGE = "clientLanguage";

/** Confluent's parameters for tags and associations. */
const UNSUPPORTED_PARAMETERS = ["findTags", "resourceType", "associationType", "lifecycle"];

/** Refuses what no route could honour, before anything is changed. */
export function parametersOf(text: string): URLSearchParams {
  const query = new URLSearchParams(text);
  if (text === "") return query;
  const unsupported = UNSUPPORTED_PARAMETERS.find((name) => (query.get(name) ?? "") !== "");
  if (unsupported !== undefined) throw new RegistryError(RegistryCode.UNPROCESSABLE, `${unsupported} is not supported`);
  if (query.get("format")?.toLowerCase() === "ignore_extensions") {
    throw new RegistryError(RegistryCode.UNPROCESSABLE, "format=ignore_extensions is not supported");
  }
  // Each context has its own ids, so the default context's schema would be the wrong one.
  const qualified = [query.get("subject"), query.get("subjectPrefix")].find((name) => /^:\.[^:]/.test(name ?? ""));
  if (qualified != null) subjectNamed(qualified);
  return query;
}

export function flag({ query }: ApiCall, name: string): boolean {
  const value = query.get(name)?.toLowerCase();
  if (value === "1" || value === "yes" || value === "on")
    throw new RegistryError(RegistryCode.BAD_REQUEST, `${name} must be true or false`);
  return value === "true";
}

export function subjectNamed(name: string): string {
  const subject = name.startsWith(DEFAULT_CONTEXT) ? name.slice(DEFAULT_CONTEXT.length) : name;
  const problem = subjectProblem(subject);
  if (problem === null) return subject;
  throw new RegistryError(
    RegistryCode.INVALID_SUBJECT,
    `The subject '${subject.slice(0, 100)}' is invalid: ${problem}`,
  );
}

function subjectProblem(subject: string): string | null {
  if (isInContext(subject)) return "contexts are not supported";
  if (subject === RESERVATION_SUBJECT || subject === "__GLOBAL" || subject === "__EMPTY") return "it is reserved";
  if (subject === "" || subject.length > SUBJECT_LENGTH_MAX) return `use 1 to ${SUBJECT_LENGTH_MAX} characters`;
  return /\p{Cc}/u.test(subject) ? "it has control characters" : null;
}

export function versionNamed(text: string): number | "latest" {
  if (text.toLowerCase() === "latest" || text === "-1") return "latest";
  if (/^\d+$/.test(text) && isPositiveInt(Number(text))) return Number(text);
  const allowed = 'Allowed values are between [1, 2^31-1] and the string "latest"';
  throw new RegistryError(RegistryCode.INVALID_VERSION, `The specified version '${text}' is not valid. ${allowed}`);
}

/** Applies `offset` and `limit`. A limit below 1 means none. */
export function pageOf<Item>({ query }: ApiCall, items: readonly Item[]): Item[] {
  const offset = Number(query.get("offset") ?? 0);
  const limit = Number(query.get("limit") ?? -1);
  if (!Number.isInteger(offset) || !Number.isInteger(limit)) {
    throw new RegistryError(RegistryCode.BAD_REQUEST, "offset and limit must be integers");
  }
  const start = Math.max(offset, 0);
  return items.slice(start, limit <= 0 ? undefined : start + limit);
}

export function jsonBody({ body }: ApiCall): Readonly<Record<string, unknown>> {
  let value: unknown;
  try {
    value = JSON.parse(body);
  } catch (error) {
    const code = body.trim() === "" ? RegistryCode.UNPROCESSABLE : RegistryCode.BAD_REQUEST;
    throw new RegistryError(code, `The request body must be a JSON object: ${(error as Error).message}`);
  }
  if (isJsonObject(value)) return value;
  throw new RegistryError(RegistryCode.UNPROCESSABLE, "The request body must be a JSON object");
}

/** Parses the schema of a request to `subject`. Also throws SchemaError. */
export function candidateIn(call: ApiCall, body: Readonly<Record<string, unknown>>, subject: string): Candidate {
  const text = body["schema"];
  if (typeof text !== "string" || text === "") throw invalid('give the schema as a string in the field "schema"');
  const typeName = body["schemaType"] ?? "AVRO";
  const type = SCHEMA_TYPES.find((each) => each === (typeName === "" ? "AVRO" : typeName));
  if (type === undefined) throw invalid(`schemaType must be one of ${SCHEMA_TYPES.join(", ")}`);
  const listed: unknown = body["references"] ?? [];
  if (!Array.isArray(listed) || !listed.every(isReference)) {
    throw invalid("references must be a list of objects with a name, a subject and a version");
  }
  for (const name of ["schemaTagsToAdd", "schemaTagsToRemove", "propagateSchemaTags"]) {
    const tags = body[name];
    if (tags === true || (Array.isArray(tags) && tags.length > 0))
      throw invalid(`${name} is not supported: put the tags into the schema`);
  }
  const references = listed.map((each) => ({ ...each, subject: subjectNamed(each.subject) }));
  for (const reference of references) call.permissions.require("Describe", reference.subject);
  const content = {
    type,
    text,
    references,
    metadata: contractIn(body, "metadata"),
    ruleSet: contractIn(body, "ruleSet"),
  };
  const normalizedBy = flag(call, "normalize")
    ? "client"
    : call.state.config(subject).normalize === true
      ? "config"
      : null;
  return candidateOf(call, { content, normalizedBy, language: call.query.get(CLIENT_LANGUAGE) });
}

function contractIn(body: Readonly<Record<string, unknown>>, name: string): object | undefined {
  const value = body[name] ?? undefined;
  if (value === undefined) return undefined;
  if (!isJsonObject(value) || !isShallow(value, CONTRACT_DEPTH_MAX)) {
    throw invalid(`${name} must be an object that nests at most ${CONTRACT_DEPTH_MAX} levels`);
  }
  return value;
}

function isShallow(value: unknown, levels: number): boolean {
  if (typeof value !== "object" || value === null) return true;
  return levels > 0 && Object.values(value).every((inner) => isShallow(inner, levels - 1));
}

function invalid(reason: string): RegistryError {
  return new RegistryError(RegistryCode.INVALID_SCHEMA, `Invalid schema: ${reason}`);
}
