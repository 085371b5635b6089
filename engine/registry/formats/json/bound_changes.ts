/** Finds the limits on numbers, lengths and counts that a reader has tightened. */
import type { Budget } from "../limits.ts";
import type { BoundKeyword, JsonType, Node } from "./node.ts";
import { compareNumbers, isMultiple } from "./values.ts";

const NUMERIC: readonly BoundKeyword[] = ["minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf"];
const BOUNDS: Partial<Record<JsonType, readonly BoundKeyword[]>> = {
  number: NUMERIC,
  integer: NUMERIC,
  string: ["minLength", "maxLength"],
  array: ["minItems", "maxItems"],
  object: ["minProperties", "maxProperties"],
};

export function tightenedBounds(
  type: JsonType,
  reader: Node,
  writer: Node,
  budget: Budget,
): [type: string, explanation: string][] {
  return (BOUNDS[type] ?? []).flatMap((keyword) => {
    const read = reader[keyword];
    const written = writer[keyword];
    if (read === undefined) return [];
    let change: string | false;
    if (written === undefined) change = "ADDED";
    else if (keyword !== "multipleOf") {
      const order = compareNumbers(read, written, budget);
      change = /min/i.test(keyword) ? order > 0 && "INCREASED" : order < 0 && "DECREASED";
    } else {
      change = !isMultiple(written, read, budget) && (isMultiple(read, written, budget) ? "EXPANDED" : "CHANGED");
    }
    if (change === false) return [];
    const name = keyword.replace(/[A-Z]/g, "_$&").toUpperCase();
    return [
      [`${name}_${change}`, `the reader's ${keyword} is ${read.text}, the writer's ${written?.text ?? "absent"}`],
    ];
  });
}
