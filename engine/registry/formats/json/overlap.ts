/** A `oneOf` refuses a value that matches two branches. This proves that a writer has no such value. */
import type { Budget } from "../limits.ts";
import { areDisjoint, conditionsOf } from "./branches.ts";
import type { Equality } from "./equality.ts";
import { hasDefault, type JsonType, type Node } from "./node.ts";
import { type Shape, shapeOf, type Term } from "./shapes.ts";

/** Of properties and unions. It also ends the search in a recursive schema. */
const LEVELS_SEARCHED = 4;
/** By the first character of a value's text. The others start a number. */
const TYPE_BY_START: Readonly<Record<string, JsonType>> = {
  '"': "string",
  "{": "object",
  "[": "array",
  t: "boolean",
  f: "boolean",
  n: "null",
};

/** Serves one comparison. */
export class Overlap {
  readonly #budget: Budget;
  readonly #equality: Equality;
  /** Objects count as distinct, since the lenient policy does not expect properties that a writer has not declared. */
  readonly #isLenient: boolean;
  readonly #disjoint = new Map<readonly Term[], boolean>();

  constructor(budget: Budget, equality: Equality, isLenient: boolean) {
    this.#budget = budget;
    this.#equality = equality;
    this.#isLenient = isLenient;
  }

  /** True if no value of the writer can match two of the reader's branches. */
  isRuledOut(branches: readonly Term[], writer: Term, depth = 0): boolean {
    this.#budget.spend(1, depth);
    if (!this.#disjoint.has(branches)) this.#disjoint.set(branches, areDisjoint(branches, this.#budget));
    if (this.#disjoint.get(branches)!) return true;
    const shape = shapeOf(writer, this.#budget);
    const holdsFor = (term: Term): boolean => this.isRuledOut(branches, term, depth + 1);
    if (shape.kind === "intersection" && shape.terms.some(holdsFor)) return true;
    if (shape.kind !== "union") return this.#matchable(branches, shape) <= 1;
    return (shape.isOneOf && this.#staysExclusive(branches, shape.terms)) || shape.terms.every(holdsFor);
  }

  /** A value of the writer's `oneOf` matches no other of its branches, and so no other branch that is unchanged. */
  #staysExclusive(read: readonly Term[], written: readonly Term[]): boolean {
    const changed = new Set(read.keys());
    const kept = written.map((term) => {
      for (const index of changed) if (this.#equality.holds(read[index]!, term)) return changed.delete(index);
      return false;
    });
    const others = Array.from(changed, (index) => read[index]!);
    return written.every((term, index) => this.#matchable(others, term) <= (kept[index] ? 0 : 1));
  }

  #matchable(branches: readonly Term[], writer: Term): number {
    return branches.filter((branch) => !this.#excludes(branch, writer, 0)).length;
  }

  /** True if the reader accepts no value of the writer. */
  #excludes(reader: Term, writer: Term, level: number): boolean {
    if (level > LEVELS_SEARCHED) return false;
    const written = conditionsOf(writer, this.#budget);
    return conditionsOf(reader, this.#budget).some((read) =>
      written.some((each) => this.#shapeExcludes(read, each, level + 1)),
    );
  }

  #shapeExcludes(reader: Shape, writer: Shape, level: number): boolean {
    this.#budget.spend(1);
    if (reader.kind === "nothing" || writer.kind === "nothing") return true;
    if (reader.kind === "union") return reader.terms.every((term) => this.#excludes(term, writer, level));
    if (writer.kind === "union") return writer.terms.every((term) => this.#excludes(reader, term, level));
    if (reader.kind === "type" && writer.kind === "type" && reader.type === "object" && writer.type === "object") {
      return this.#isLenient || this.#objectExcludes(reader.node, writer.node, level);
    }
    if (reader.kind === "enum" && writer.kind === "enum") {
      this.#budget.spend(writer.values.size);
      return [...writer.values].every((value) => !reader.values.has(value));
    }
    // Without `type`, the keywords of one type let all other types pass.
    if (reader.kind === "type" && reader.node.types === undefined) return false;
    const read = this.#typesOf(reader);
    const written = this.#typesOf(writer);
    return read !== null && written !== null && [...written].every((type) => !read.has(type));
  }

  /** Integers count as numbers. Null: any type. */
  #typesOf(shape: Shape): ReadonlySet<JsonType> | null {
    if (shape.kind === "type") return new Set<JsonType>([shape.type === "integer" ? "number" : shape.type]);
    if (shape.kind !== "enum") return null;
    this.#budget.spend(shape.values.size);
    return new Set(Array.from(shape.values, (text): JsonType => TYPE_BY_START[text[0]!] ?? "number"));
  }

  /** As elsewhere in the check, a property with a default counts as present. */
  #objectExcludes(reader: Node, writer: Node, level: number): boolean {
    const names = new Set([...(reader.required ?? []), ...(writer.required ?? [])]);
    for (const [name, node] of writer.properties ?? []) {
      if (hasDefault(node) && reader.properties?.has(name)) names.add(name);
    }
    this.#budget.spend(names.size + (writer.properties?.size ?? 0));
    return [...names].some((name) => this.#excludes(propertyOf(reader, name), propertyOf(writer, name), level));
  }
}

/** A schema that every value of the property matches. */
function propertyOf(node: Node, name: string): Node {
  return node.properties?.get(name) ?? (node.patternProperties ? undefined : node.additionalProperties) ?? {};
}
