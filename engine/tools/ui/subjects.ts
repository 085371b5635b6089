import { within } from "../../io/async/wait.ts";
import { RegistryPermissions } from "../../registry/api/permissions.ts";
import type { RegisteredSchema, RegistryClient } from "../client/registry/registry_client.ts";
import { RegistryClientError } from "../client/registry/transport.ts";
import type { ApiRequest, ApiResponse } from "./browser/api.ts";
import type { SchemaOrigin, SubjectCheck, SubjectRow, SubjectView } from "./browser/message_api.ts";
import { pageOf, sorted } from "./listing.ts";
import { Refusal } from "./refusal.ts";
import type { RequestContext } from "./request_context.ts";
import { compareText, sortSteps } from "../../core/base/sort_steps.ts";
import { requestTurn } from "../../server/kafka/turns.ts";

const LOOKUPS_AT_ONCE = 8;
/** After this time the list is shown without the remaining details. */
const DETAILS_MS_MAX = 3_000;

export async function listSubjects(
  context: RequestContext,
  query: ApiRequest<"subjects">,
): Promise<ApiResponse<"subjects">> {
  const wanted = query.filter.toLowerCase();
  const { clock } = context;
  const shown: string[] = [];
  await requestTurn(clock).each(await clientOf(context).subjects(), (name) => {
    if (name.toLowerCase().includes(wanted) && maySee(context, name)) shown.push(name);
  });
  const all = await requestTurn(clock).finish(sortSteps(shown, compareText));
  const page = pageOf(await sorted(clock, all, query, () => null), query.skip);
  const latest = new Map<string, SubjectRow["latest"]>();
  const left = page.rows.toReversed();
  const work = async (): Promise<void> => {
    for (let name = left.pop(); name !== undefined; name = left.pop()) {
      const found = await clientOf(context).version(name, null).catch(unknownDetail);
      latest.set(name, found && { id: found.id, type: found.type, version: found.version });
    }
  };
  await within(context.clock, DETAILS_MS_MAX, Promise.all(Array.from({ length: LOOKUPS_AT_ONCE }, work)));
  left.length = 0;
  return { ...page, rows: page.rows.map((name) => ({ name, latest: latest.get(name) ?? null })) };
}

export async function showSubject(context: RequestContext, request: ApiRequest<"subject">): Promise<SubjectView> {
  const { subject, version } = request;
  const client = clientToRead(context, subject);
  const [found, versions, compatibility] = await Promise.all([
    client.version(subject, version),
    client.versions(subject),
    client.compatibility(subject).catch(unknownDetail),
  ]);
  return { ...found, versions: versions.sort((one, other) => one - other), compatibility };
}

export async function checkSubjects(
  context: RequestContext,
  { topic }: ApiRequest<"topicSubjects">,
): Promise<ApiResponse<"topicSubjects">> {
  const [key, value] = await Promise.all([
    checkSubject(context, `${topic}-key`),
    checkSubject(context, `${topic}-value`),
  ]);
  return { key, value };
}

async function checkSubject(context: RequestContext, subject: string): Promise<SubjectCheck> {
  try {
    return { exists: await clientToRead(context, subject).hasSubject(subject) };
  } catch (error) {
    if (error instanceof RegistryClientError || error instanceof Refusal) return { problem: error.message };
    throw error;
  }
}

/** `expected` is the subject that the schema would have by its topic's name. */
export async function originOf(context: RequestContext, id: number, expected: string): Promise<SchemaOrigin> {
  const registrations = (await clientOf(context).registrations(id)).filter(({ subject }) => maySee(context, subject));
  if (registrations.some(({ subject }) => subject === expected)) return { registrations };
  const check = await checkSubject(context, expected);
  return { registrations, ...("exists" in check && check.exists && { foreignTo: expected }) };
}

export function schemaOfSubject(
  context: RequestContext,
  subject: string,
  version: number | null,
): Promise<RegisteredSchema> {
  return clientToRead(context, subject).schemaOfSubject(subject, version);
}

export function clientOf({ registry }: RequestContext): RegistryClient {
  if (registry !== null) return registry.client;
  throw new Refusal(
    "missing",
    "there is no schema registry: start the broker with `--registry-port` or `--page-registry`",
  );
}

function clientToRead(context: RequestContext, subject: string): RegistryClient {
  if (maySee(context, subject)) return clientOf(context);
  const what = `${context.permissions?.principal.name} is not authorized to describe the subject ${subject}`;
  throw new Refusal("forbidden", `${what}: see \`millrace acls --subject\``);
}

/** The built-in registry checks for itself. */
function maySee({ registry, permissions }: RequestContext, subject: string): boolean {
  return registry?.isExternal !== true || new RegistryPermissions(permissions).may("Describe", subject);
}

function unknownDetail(error: unknown): null {
  if (error instanceof RegistryClientError) return null;
  throw error;
}
