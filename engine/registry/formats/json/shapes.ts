/** Splits a schema into parts that each make one kind of demand, which the compatibility check can compare. */
import type { Budget } from "../limits.ts";
import type { JsonType, Node } from "./node.ts";

export type Shape =
  | { readonly kind: "anything" | "nothing" }
  | { readonly kind: "type"; readonly type: JsonType; readonly node: Node }
  | { readonly kind: "enum"; readonly values: ReadonlySet<string> }
  | { readonly kind: "format"; readonly format: string }
  | { readonly kind: "not"; readonly negated: Node }
  | { readonly kind: "conditional"; readonly node: Node }
  | { readonly kind: "intersection" | "union"; readonly terms: readonly Term[]; readonly isOneOf: boolean };

/** A subschema is split only when the check reaches it, because schemas can be recursive. */
export type Term = Shape | Node;

const splits = new WeakMap<Node, Term>();

export function shapeOf(term: Term, budget: Budget): Shape {
  for (let depth = 0; !("kind" in term); depth++) {
    budget.spend(1, depth);
    if (term.dynamicProblem !== undefined) budget.fail(term.dynamicProblem);
    if (!splits.has(term)) splits.set(term, split(term));
    term = splits.get(term)!;
  }
  return term;
}

function split(node: Node): Term {
  if (node.rejectsAll) return { kind: "nothing" };
  const typed = (type: JsonType): Shape => ({ kind: "type", type, node });
  const terms: Term[] = node.types ? [combined("union", node.types.map(typed))] : (node.impliedTypes ?? []).map(typed);
  // A format implies no type, because numbers have formats too. Beside a type it is one of that type's keywords.
  if (node.format !== undefined && !node.types && !node.impliedTypes?.includes("string")) {
    terms.push({ kind: "format", format: node.format });
  }
  if (node.ref) terms.push(node.ref);
  if (node.values) terms.push({ kind: "enum", values: node.values });
  if (node.not) terms.push({ kind: "not", negated: node.not });
  if (node.if) terms.push({ kind: "conditional", node });
  if (node.anyOf) terms.push(combined("union", node.anyOf));
  if (node.oneOf) terms.push(combined("union", node.oneOf, true));
  return combined("intersection", terms.concat(node.allOf ?? []));
}

function combined(kind: "intersection" | "union", terms: readonly Term[], isOneOf = false): Term {
  if (terms.length === 0) return { kind: kind === "union" ? "nothing" : "anything" };
  return terms.length === 1 ? terms[0]! : { kind, terms, isOneOf };
}
