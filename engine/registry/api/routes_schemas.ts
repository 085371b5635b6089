/** The routes under /schemas. */
import { SchemaError } from "../formats/schema.ts";
import { RegistryCode, RegistryError } from "../state/errors.ts";
import { resolveId } from "../state/lookup.ts";
import type { StoredVersion } from "../state/registry_state.ts";
import { RawBody, flag, pageOf } from "./call.ts";
import type { ApiCall } from "./call.ts";
import { schemaResponse, textFor, versionResponse } from "./responses.ts";
import { visitSubjects } from "./routes_subjects.ts";
import { uuidText } from "../formats/text_forms.ts";
import { bySubject } from "../state/candidate.ts";
import { rulesOf } from "../state/contracts.ts";

/** What the broker needs to validate a schema id. */
export interface IdNames {
  readonly subjects: readonly string[];
  readonly recordNames: readonly string[];
}

/** A longer list is refused, because the response is built in memory. */
const LISTED_TEXT_MAX = 32 * 1024 * 1024;

export function getById(call: ApiCall): object {
  const stored = storedById(call);
  const maxId = flag(call, "fetchMaxId") ? call.state.highestId : undefined;
  const { subject, version } = stored;
  return { subject, version, ...schemaResponse(stored, textFor(call, stored)), maxId };
}

export async function getByGuid(call: ApiCall): Promise<object> {
  const stored = storedById(call, await withGuid(call));
  return schemaResponse(stored, textFor(call, stored));
}

export async function listIdsOfGuid(call: ApiCall): Promise<object[]> {
  const versions = await withGuid(call);
  const ids = versions.size === 0 ? [] : Array.from(visibleVersions(call, versions), ({ id }) => id);
  return Array.from(new Set(ids), (id) => ({ context: ".", id }));
}

export async function getNamesOfGuid(call: ApiCall): Promise<IdNames> {
  return getNamesOfId(call, await withGuid(call));
}

export function getTextById(call: ApiCall): RawBody {
  return new RawBody(textFor(call, storedById(call)));
}

export function listSubjectsOfId(call: ApiCall): string[] {
  return pageOf(call, [...new Set(listedVersions(call).map(({ subject }) => subject))]);
}

export function listVersionsOfId(call: ApiCall): object[] {
  return pageOf(call, listedVersions(call)).map(({ subject, version }) => ({ subject, version }));
}

export function getNamesOfId(call: ApiCall, versions = withId(call)): IdNames {
  const stored = resolveId(visibleVersions(call, versions), null)!;
  const subjects = [...new Set(Array.from(visibleVersions(call, versions), ({ subject }) => subject))];
  try {
    return { subjects, recordNames: call.schemas.of(stored).recordNames() };
  } catch (error) {
    if (error instanceof SchemaError) return { subjects, recordNames: [] };
    throw error;
  }
}

export async function listSchemas(call: ApiCall): Promise<object[]> {
  const withDeleted = flag(call, "deleted");
  const onlyLatest = flag(call, "latestOnly");
  const ruleType = call.query.get("ruleType") ?? "";
  const all: StoredVersion[] = [];
  await visitSubjects(call, (subject) => {
    for (const stored of call.state.versions(subject, withDeleted).slice(onlyLatest ? -1 : 0)) {
      if (ruleType === "" || rulesOf(stored).some((rule) => rule["type"] === ruleType)) all.push(stored);
    }
  });
  const page = pageOf(call, all);
  if (page.reduce((sum, { text }) => sum + text.length, 0) > LISTED_TEXT_MAX) {
    throw new RegistryError(
      RegistryCode.UNPROCESSABLE,
      "The list exceeds 32 MiB: page through it with offset and limit",
    );
  }
  return page.map((stored) => versionResponse(stored, stored.text));
}

function withId({ args: [text], state }: ApiCall): ReadonlySet<StoredVersion> {
  return state.withId(/^\d+$/.test(text!) ? Number(text) : -1);
}

async function withGuid({ args: [text], paced, state: { guids } }: ApiCall): Promise<ReadonlySet<StoredVersion>> {
  while (!guids.isComplete) await paced(() => guids.hashSome());
  return guids.get(uuidText(Buffer.from(text!.replaceAll("-", ""), "hex")));
}

/** Those of the versions that the user may see. Throws RegistryError if there are none. */
function* visibleVersions(
  { args: [text], permissions }: ApiCall,
  versions: ReadonlySet<StoredVersion>,
): Generator<StoredVersion, void, undefined> {
  if (versions.size === 0) throw new RegistryError(RegistryCode.SCHEMA_NOT_FOUND, `Schema ${text} not found`);
  let count = 0;
  for (const stored of versions) {
    if (!permissions.may("Describe", stored.subject)) continue;
    count++;
    yield stored;
  }
  if (count === 0) permissions.deny(`Describe on the subjects of schema ${text}: see \`millrace acls --subject\``);
}

function storedById(call: ApiCall, versions = withId(call)): StoredVersion {
  const subject = call.query.get("subject");
  // Serializers name their subject, and many others may share the schema.
  const isVisible = subject !== null && call.permissions.may("Describe", subject);
  const own = isVisible ? call.state.versions(subject, false).find((each) => versions.has(each)) : undefined;
  const stored = own ?? resolveId(visibleVersions(call, versions), subject)!;
  call.dependsOnlyOn(stored);
  return stored;
}

function listedVersions(call: ApiCall): StoredVersion[] {
  const withDeleted = flag(call, "deleted");
  return [...visibleVersions(call, withId(call))].filter(({ deleted }) => withDeleted || !deleted).sort(bySubject);
}
