/** A parsed Avro schema: a graph in which each named type is one object. */
import type { Json, JsonObject } from "../json_text.ts";

export const PRIMITIVES = ["null", "boolean", "int", "long", "float", "double", "bytes", "string"] as const;

interface Annotated {
  /** Attributes that Avro does not reserve, including those of logical types. */
  readonly attributes: JsonObject;
}

export interface Name {
  readonly simple: string;
  /** Empty for the null namespace. */
  readonly namespace: string;
  readonly full: string;
}

interface Named extends Annotated {
  readonly name: Name;
  /** By full name. */
  readonly aliases: ReadonlyMap<string, Name>;
  readonly doc: string | undefined;
}

export interface PrimitiveType extends Annotated {
  readonly kind: (typeof PRIMITIVES)[number];
}

export interface CollectionType extends Annotated {
  readonly kind: "array" | "map";
  readonly element: AvroType;
}

export interface UnionType {
  readonly kind: "union";
  readonly branches: readonly AvroType[];
}

export interface FixedType extends Named {
  readonly kind: "fixed";
  readonly size: number;
}

export interface EnumType extends Named {
  readonly kind: "enum";
  readonly symbols: readonly string[];
  readonly indexOf: ReadonlyMap<string, number>;
  readonly default: string | undefined;
}

export interface RecordType extends Named {
  readonly kind: "record";
  readonly isError: boolean;
  readonly fields: Map<string, Field>;
}

export interface Field extends Annotated {
  readonly name: string;
  readonly type: AvroType;
  readonly doc: string | undefined;
  readonly default: Json | undefined;
  readonly order: string;
  readonly aliases: readonly string[];
}

export type NamedType = FixedType | EnumType | RecordType;
export type AvroType = PrimitiveType | CollectionType | UnionType | NamedType;

export function isNamed(type: AvroType): type is NamedType {
  return type.kind === "record" || type.kind === "enum" || type.kind === "fixed";
}

/** What identifies a branch of a union. */
export function typeName(type: AvroType): string {
  return isNamed(type) ? type.name.full : type.kind;
}

export function fitsInteger(kind: "int" | "long", value: bigint): boolean {
  return BigInt.asIntN(kind === "int" ? 32 : 64, value) === value;
}
