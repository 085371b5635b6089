import { SchemaError } from "../formats/schema.ts";
import type { Policy, Schema } from "../formats/schema.ts";
import type { Level } from "./model.ts";
import type { PlanContext } from "./plan_context.ts";
import type { StoredVersion } from "./registry_state.ts";

/** Why `schema` cannot follow `earlier`, which is in ascending order. Reports the latest version that conflicts. */
export async function incompatibilities(
  context: PlanContext,
  schema: Schema,
  earlier: readonly StoredVersion[],
  subject: string,
): Promise<string[]> {
  const { compatibilityLevel: level, compatibilityPolicy: policy } = context.state.config(subject);
  if (level === "NONE") return [];
  for (const stored of level.endsWith("_TRANSITIVE") ? earlier.toReversed() : earlier.slice(-1)) {
    const problems = await context.paced(() => problemsWith(context, schema, stored, level, policy));
    if (problems.length > 0)
      return [...problems, `{oldSchemaVersion: ${stored.version}}`, `{compatibility: '${level}'}`];
  }
  return [];
}

function problemsWith(
  { schemas }: PlanContext,
  schema: Schema,
  stored: StoredVersion,
  level: Level,
  policy: Policy | undefined,
): string[] {
  if (stored.type !== schema.type) return [`the schema type changes from ${stored.type} to ${schema.type}`];
  try {
    const old = schemas.of(stored);
    return [
      ...(level.startsWith("FORWARD") ? [] : schema.problemsReading(old, policy)),
      ...(level.startsWith("BACKWARD") ? [] : old.problemsReading(schema, policy)),
    ];
  } catch (error) {
    if (!(error instanceof SchemaError)) throw error;
    return [`the schemas cannot be compared: ${error.message}`];
  }
}
