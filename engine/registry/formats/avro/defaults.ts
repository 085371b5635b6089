import { type Json, JsonNumber } from "../json_text.ts";
import type { Budget } from "../limits.ts";
import { type AvroType, fitsInteger } from "./types.ts";

export const NON_FINITE = new Set(["NaN", "Infinity", "-Infinity"]);

/** Apache Avro's test. It accepts a default of any branch of a union, and any string for an enum or a fixed. */
export function isValidDefault(type: AvroType, value: Json | undefined, budget: Budget, depth = 0): boolean {
  budget.spend(1, depth);
  const isValid = (inner: AvroType, item: Json | undefined): boolean => isValidDefault(inner, item, budget, depth + 1);
  switch (type.kind) {
    case "null":
      return value === null;
    case "boolean":
      return typeof value === "boolean";
    case "int":
    case "long":
      if (!(value instanceof JsonNumber) || value.text.length > 20) return false;
      return value.isIntegerLiteral && fitsInteger(type.kind, BigInt(value.text));
    case "float":
    case "double":
      return value instanceof JsonNumber || (typeof value === "string" && NON_FINITE.has(value));
    case "array":
      return Array.isArray(value) && value.every((item) => isValid(type.element, item));
    case "map":
      if (!(value instanceof Map)) return false;
      for (const item of value.values()) if (!isValid(type.element, item)) return false;
      return true;
    case "union":
      return type.branches.some((branch) => isValid(branch, value));
    case "record":
      if (!(value instanceof Map)) return false;
      for (const field of type.fields.values()) {
        if (!isValid(field.type, value.has(field.name) ? value.get(field.name) : field.default)) return false;
      }
      return true;
    default:
      return typeof value === "string";
  }
}
