/**
 * A stored Protobuf text with a `map<>` before a nested message does not say how its writers counted. Without a
 * `mapEntries` mark the entry counts where it is declared, which Java readers do not follow.
 */
import type { MapEntries } from "../formats/schema.ts";
import { RegistryCode, RegistryError } from "./errors.ts";
import type { Change, Plan } from "./model.ts";
import type { PlanContext } from "./plan_context.ts";
import type { StoredVersion } from "./registry_state.ts";

/** In ascending order. */
export async function idsAtRisk({ paced, schemas, state }: PlanContext): Promise<number[]> {
  const ids = new Set<number>();
  const mayBeAtRisk = ({ mapEntries, type }: StoredVersion): boolean => type === "PROTOBUF" && mapEntries === undefined;
  for (const stored of [...state.allVersions()].filter(mayBeAtRisk)) {
    if (await paced(() => /\bmap\s*</.test(stored.text) && schemas.layoutOf(stored).isAmbiguous)) ids.add(stored.id);
  }
  return [...ids].sort((one, other) => one - other);
}

/** Throws RegistryError. The result is `ids`. */
export function planMapEntries(
  { state }: PlanContext,
  ids: readonly number[],
  mapEntries: MapEntries,
): Plan<readonly number[]> {
  const changes = [...new Set(ids)].flatMap((id): Change[] => {
    const versions = [...state.withId(id)].filter(({ type }) => type === "PROTOBUF");
    if (versions.length === 0)
      throw new RegistryError(RegistryCode.SCHEMA_NOT_FOUND, `No Protobuf schema has id ${id}`);
    return versions.map((stored) => ({ kind: "version", value: { ...stored, mapEntries } }));
  });
  return { changes, result: ids };
}
