import { guidOf } from "../state/guid.ts";
import type { SubjectVersion } from "../state/model.ts";
import { describedFields } from "../state/records.ts";
import { CLIENT_LANGUAGE } from "./call.ts";
import type { ApiCall } from "./call.ts";

/** The stored text in the `format` that the client asks for. Each format changes only one type of schema. */
export function textFor({ query, schemas }: ApiCall, stored: SubjectVersion): string {
  const format = query.get("format")?.toLowerCase();
  if (format === "serialized" && stored.type === "PROTOBUF") return schemas.of(stored).serializedText();
  if (stored.type === "PROTOBUF" && query.get(CLIENT_LANGUAGE) === "go" && stored.text.includes("map_entry")) {
    // Go refuses a spelled-out entry, and counts a `map<>` where it stands.
    return schemas.of(stored).textWith!({ isNormalized: false, keepsEntries: false });
  }
  return format === "resolved" && stored.type === "AVRO" ? schemas.of(stored).resolvedText!() : stored.text;
}

export function versionResponse(stored: SubjectVersion, schema: string): object {
  const { id, subject, version } = stored;
  return { subject, version, id, ...schemaResponse(stored, schema) };
}

/** Records omit the type for Avro, but Confluent's responses name it. */
export function schemaResponse(stored: SubjectVersion, schema: string): object {
  return { guid: guidOf(stored), ...describedFields(stored), schemaType: stored.type, schema, deleted: stored.deleted };
}
