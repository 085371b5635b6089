/** A parsed JSON Schema, with the spellings of drafts 4 to 2020-12 unified and every `$ref` resolved. */
import type { JsonNumber } from "../json_text.ts";

export const JSON_TYPES = ["null", "boolean", "string", "number", "integer", "array", "object"] as const;
export type JsonType = (typeof JSON_TYPES)[number];

export const COUNT_KEYWORDS = [
  "minLength",
  "maxLength",
  "minItems",
  "maxItems",
  "minContains",
  "maxContains",
  "minProperties",
  "maxProperties",
] as const;
export const NUMBER_KEYWORDS = ["minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf"] as const;
export const SUBSCHEMA_KEYWORDS = [
  "not",
  "if",
  "then",
  "else",
  "contains",
  "additionalItems",
  "unevaluatedItems",
  "additionalProperties",
  "unevaluatedProperties",
  "propertyNames",
] as const;
export const LIST_KEYWORDS = ["allOf", "anyOf", "oneOf", "prefixItems"] as const;

export type BoundKeyword = (typeof COUNT_KEYWORDS)[number] | (typeof NUMBER_KEYWORDS)[number];

export interface Pattern {
  readonly source: string;
}

export interface Node
  extends
    Partial<Record<BoundKeyword, JsonNumber>>,
    Partial<Record<(typeof SUBSCHEMA_KEYWORDS)[number], Node>>,
    Partial<Record<(typeof LIST_KEYWORDS)[number], readonly Node[]>> {
  /** The schema `false`. */
  rejectsAll?: boolean;
  ref?: Node;
  /** A `$ref` of a stored schema that has no target here. Confluent's registry fetches URLs. */
  missingRef?: string;
  /** Why a `$dynamicRef` or `$recursiveRef` cannot be followed: its target depends on the path that leads to it. */
  dynamicProblem?: string;
  /** Its draft has `unevaluatedProperties` and `unevaluatedItems`, and no subschema evaluates the same value. */
  evaluatesAlone?: boolean;
  format?: string;
  types?: readonly JsonType[];
  /** The types whose keywords the schema uses. */
  impliedTypes?: readonly JsonType[];
  /** What `enum` and `const` allow, as canonical text. */
  values?: ReadonlySet<string>;
  hasDefault?: boolean;
  pattern?: Pattern;
  /** For the items after `prefixItems`. */
  items?: Node;
  uniqueItems?: boolean;
  properties?: ReadonlyMap<string, Node>;
  patternProperties?: readonly (readonly [Pattern, Node])[];
  required?: ReadonlySet<string>;
  dependentRequired?: Map<string, ReadonlySet<string>>;
  dependentSchemas?: Map<string, Node>;
}

export function hasDefault(node: Node): boolean {
  return node.hasDefault ?? node.ref?.hasDefault ?? false;
}
