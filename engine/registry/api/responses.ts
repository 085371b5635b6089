import type { SubjectVersion } from "../state/model.ts";
import { describedFields } from "../state/records.ts";
import type { StoredVersion } from "../state/registry_state.ts";
import type { ApiCall } from "./call.ts";

/** The stored text, or its serialized form if the client asks for that. */
export function textFor({ query, schemas }: ApiCall, stored: StoredVersion): string {
  const isSerialized = stored.type === "PROTOBUF" && query.get("format") === "serialized";
  return isSerialized ? schemas.of(stored).serializedText() : stored.text;
}

export function versionResponse(stored: SubjectVersion, schema: string): object {
  const { deleted, id, subject, version } = stored;
  return { subject, version, id, ...schemaResponse(stored, schema), deleted: deleted || undefined };
}

/** Records omit the type for Avro, but Confluent's responses name it. */
export function schemaResponse(stored: SubjectVersion, schema: string): object {
  return { ...describedFields(stored), schemaType: stored.type, schema };
}
