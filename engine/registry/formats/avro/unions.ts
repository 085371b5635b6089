/** How JSON selects a branch of a union. The decoder and the encoder must agree on this. */
import { type Json, type JsonKind, kindOf } from "../json_text.ts";
import { bytesFormOf, timeFormOf } from "./logical_types.ts";
import { type AvroType, typeName, type UnionType } from "./types.ts";

interface UnionIndex {
  readonly byName: Map<string, number>;
  readonly byKind: Map<JsonKind, number[]>;
}

const indexes = new WeakMap<UnionType, UnionIndex>();

/** The branch that the value names, if it has the form `{"type name": value}`. */
export function wrappedBranch(union: UnionType, value: Json): number | undefined {
  return value instanceof Map && value.size === 1 ? indexOf(union).byName.get([...value.keys()][0]!) : undefined;
}

/** The branches that take this kind of JSON value. */
export function plainBranches(union: UnionType, value: Json): readonly number[] {
  return indexOf(union).byKind.get(kindOf(value)) ?? [];
}

function indexOf(union: UnionType): UnionIndex {
  let index = indexes.get(union);
  if (index !== undefined) return index;
  indexes.set(union, (index = { byName: new Map(), byKind: new Map() }));
  for (const [position, branch] of union.branches.entries()) {
    index.byName.set(typeName(branch), position);
    for (const kind of kindsOf(branch)) {
      if (!index.byKind.has(kind)) index.byKind.set(kind, []);
      index.byKind.get(kind)!.push(position);
    }
  }
  return index;
}

function kindsOf(type: AvroType): JsonKind[] {
  if ((timeFormOf(type) ?? bytesFormOf(type)) !== undefined) return ["string", "number"];
  switch (type.kind) {
    case "null":
    case "boolean":
    case "array":
      return [type.kind];
    case "int":
    case "long":
    case "float":
    case "double":
      return ["number"];
    case "record":
    case "map":
      return ["object"];
    default:
      return ["string"];
  }
}
