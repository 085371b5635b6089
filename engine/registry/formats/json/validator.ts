/** Validates a value. The libraries for this take neither a step budget nor linear-time regular expressions. */
import { describe, type Json, JsonNumber, type JsonObject, kindOf } from "../json_text.ts";
import { type Budget, excerpt } from "../limits.ts";
import { DataError } from "../schema.ts";
import type { BoundKeyword, Node } from "./node.ts";
import { PatternMatcher } from "./patterns.ts";
import { canonicalText, compareNumbers, isMultiple } from "./values.ts";
import { STRING_FORMATS } from "./string_formats.ts";

interface Violation {
  /** Innermost first. */
  readonly path: (string | number)[];
  readonly explain: () => string;
}

/** The keys or indexes that subschemas have validated, which `unevaluatedProperties` and `unevaluatedItems` skip. */
type Evaluated = Set<string | number> | undefined;

const ONE = new JsonNumber("1");
const RANGE_TESTS = [
  ["minimum", "at least", (order: number): boolean => order >= 0],
  ["maximum", "at most", (order: number): boolean => order <= 0],
  ["exclusiveMinimum", "more than", (order: number): boolean => order > 0],
  ["exclusiveMaximum", "less than", (order: number): boolean => order < 0],
] as const;

export function validateJson(root: Node, value: Json, budget: Budget): void {
  const violation = new Validator(budget).check(root, value, undefined, 0);
  if (violation === null) return;
  const path = violation.path
    .reverse()
    .map((key) => excerpt(String(key)))
    .join(".");
  throw new DataError(path === "" ? violation.explain() : `${path}: ${violation.explain()}`);
}

class Validator {
  readonly #budget: Budget;
  readonly #patterns: PatternMatcher;

  constructor(budget: Budget) {
    this.#budget = budget;
    this.#patterns = new PatternMatcher(budget);
  }

  /** Adds to `outer` only if the value is valid. */
  check(node: Node, value: Json, outer: Evaluated, depth: number): Violation | null {
    this.#budget.spend(2, depth++);
    const evaluated: Evaluated = outer || node.unevaluatedItems || node.unevaluatedProperties ? new Set() : undefined;
    let violation = this.#anyType(node, value) ?? this.#combined(node, value, evaluated, depth);
    if (typeof value === "string") violation ??= this.#string(node, value);
    else if (value instanceof JsonNumber) violation ??= this.#number(node, value);
    else if (Array.isArray(value)) violation ??= this.#array(node, value, evaluated, depth);
    else if (value instanceof Map) violation ??= this.#object(node, value, evaluated, depth);
    if (violation !== null || outer === undefined) return violation;
    this.#budget.spend(evaluated!.size);
    for (const key of evaluated!) outer.add(key);
    return null;
  }

  #anyType({ dynamicProblem, missingRef, rejectsAll, types, values }: Node, value: Json): Violation | null {
    if (dynamicProblem !== undefined) this.#budget.fail(dynamicProblem);
    if (missingRef !== undefined) this.#budget.fail(`the schema has no reference for ${excerpt(missingRef)}`);
    if (rejectsAll) return violated(() => "the schema allows no value here");
    if (types !== undefined && !types.includes(kindOf(value))) {
      const isInteger = value instanceof JsonNumber && (value.isIntegerLiteral || isMultiple(value, ONE, this.#budget));
      if (!isInteger || !types.includes("integer")) return expected(() => types.join(" or "), value);
    }
    if (values === undefined || values.has(canonicalText(value, this.#budget))) return null;
    return expected(() => `one of ${excerpt([...values].join(", "))}`, value);
  }

  #combined(node: Node, value: Json, evaluated: Evaluated, depth: number): Violation | null {
    const check = (each: Node | undefined): Violation | null =>
      each ? this.check(each, value, evaluated, depth) : null;
    let violation = check(node.ref);
    for (const each of node.allOf ?? []) if ((violation ??= check(each)) !== null) break;
    if (node.if !== undefined) violation ??= check(check(node.if) === null ? node.then : node.else);
    if (violation !== null) return violation;
    if (node.not !== undefined && this.check(node.not, value, undefined, depth) === null) {
      return violated(() => `${describe(value)} matches the schema under "not"`);
    }
    for (const keyword of ["anyOf", "oneOf"] as const) {
      const violations = node[keyword]?.map(check);
      if (violations === undefined) continue;
      const matches = violations.filter((each) => each === null).length;
      if (matches === 1 || (matches > 1 && keyword === "anyOf")) continue;
      const inner = matches === 0 ? violations.filter((each) => each!.path.length > 0) : [];
      return inner.length === 1
        ? inner[0]!
        : violated(() => `${describe(value)} matches ${matches} schemas of "${keyword}"`);
    }
    return null;
  }

  #string(node: Node, value: string): Violation | null {
    const { format = "", pattern } = node;
    const hasFormat = STRING_FORMATS.get(format);
    if (hasFormat !== undefined) {
      this.#budget.spend(10 + value.length / 4);
      if (!hasFormat(value)) return expected(() => `the format ${format}`, value);
    }
    if (pattern && !this.#patterns.matches(pattern, value))
      return expected(() => `a match of ${excerpt(pattern.source)}`, value);
    if (node.minLength === undefined && node.maxLength === undefined) return null;
    this.#budget.spendOnText(value.length);
    let length = 0;
    for (let at = 0; at < value.length; at += value.codePointAt(at)! > 0xffff ? 2 : 1) length++;
    return countViolation(node, "minLength", "maxLength", length, "characters");
  }

  #number(node: Node, value: JsonNumber): Violation | null {
    for (const [keyword, wording, passes] of RANGE_TESTS) {
      const bound = node[keyword];
      if (bound && !passes(compareNumbers(value, bound, this.#budget)))
        return expected(() => `${wording} ${bound.text}`, value);
    }
    const { multipleOf } = node;
    if (multipleOf === undefined || isMultiple(value, multipleOf, this.#budget)) return null;
    return expected(() => `a multiple of ${multipleOf.text}`, value);
  }

  #array(node: Node, items: Json[], evaluated: Evaluated, depth: number): Violation | null {
    this.#budget.spend(items.length / 2);
    const rest = node.items ?? (node.prefixItems && node.additionalItems);
    let contained = 0;
    for (const [index, item] of items.entries()) {
      if (node.contains !== undefined && this.check(node.contains, item, undefined, depth) === null) {
        contained++;
        evaluated?.add(index);
      }
      const schema = node.prefixItems?.[index] ?? rest ?? (evaluated?.has(index) ? undefined : node.unevaluatedItems);
      const violation = schema === undefined ? null : this.#member(schema, index, item, evaluated, depth);
      if (violation !== null) return violation;
    }
    if (node.contains !== undefined) {
      const violation = countViolation(
        { minContains: ONE, ...node },
        "minContains",
        "maxContains",
        contained,
        'items that match "contains"',
      );
      if (violation !== null) return violation;
    }
    if (node.uniqueItems) {
      this.#budget.spend(items.length * 2);
      const distinct = new Set(items.map((item) => canonicalText(item, this.#budget)));
      if (distinct.size < items.length) return violated(() => "the items must be unique");
    }
    return countViolation(node, "minItems", "maxItems", items.length, "items");
  }

  #object(node: Node, object: JsonObject, evaluated: Evaluated, depth: number): Violation | null {
    let violation = this.#required(node.required, object);
    for (const key of node.dependentRequired || node.dependentSchemas || node.propertyNames ? object.keys() : []) {
      this.#budget.spend(1);
      const dependent = node.dependentSchemas?.get(key);
      violation ??= this.#required(node.dependentRequired?.get(key), object);
      if (dependent !== undefined) violation ??= this.check(dependent, object, evaluated, depth);
      if (node.propertyNames !== undefined) violation ??= this.#member(node.propertyNames, key, key, undefined, depth);
    }
    for (const [key, item] of object) {
      if (violation !== null) return violation;
      this.#budget.spend(1);
      const declared = node.properties?.get(key);
      const schemas = declared === undefined ? [] : [declared];
      for (const [pattern, schema] of node.patternProperties ?? [])
        if (this.#patterns.matches(pattern, key)) schemas.push(schema);
      const other = node.additionalProperties ?? (evaluated?.has(key) ? undefined : node.unevaluatedProperties);
      if (schemas.length === 0 && other !== undefined) schemas.push(other);
      for (const schema of schemas) violation ??= this.#member(schema, key, item, evaluated, depth);
    }
    return violation ?? countViolation(node, "minProperties", "maxProperties", object.size, "properties");
  }

  #required(names: ReadonlySet<string> | undefined, object: JsonObject): Violation | null {
    for (const name of names ?? []) {
      this.#budget.spend(0.5);
      if (!object.has(name)) return { path: [name], explain: () => "the property is required" };
    }
    return null;
  }

  #member(node: Node, key: string | number, value: Json, evaluated: Evaluated, depth: number): Violation | null {
    const violation = this.check(node, value, undefined, depth);
    violation?.path.push(key);
    evaluated?.add(key);
    return violation;
  }
}

function countViolation(
  node: Node,
  min: BoundKeyword,
  max: BoundKeyword,
  count: number,
  unit: string,
): Violation | null {
  const least = node[min]?.value ?? 0;
  const most = node[max]?.value ?? Infinity;
  if (count >= least && count <= most) return null;
  return violated(() => `expected ${count < least ? `at least ${least}` : `at most ${most}`} ${unit}, found ${count}`);
}

function violated(explain: () => string): Violation {
  return { path: [], explain };
}

function expected(what: () => string, value: Json): Violation {
  return violated(() => `expected ${what()}, found ${describe(value)}`);
}
