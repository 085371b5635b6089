/** Matches the branches of unions without comparing every pair. */
import type { Budget } from "../limits.ts";
import type { Node } from "./node.ts";
import { type Shape, shapeOf, type Term } from "./shapes.ts";

/** Discriminators are near the top of a branch. */
const LEVELS_SEARCHED = 3;

/** Orders the branches of a reader's union by how likely each is to accept a writer. */
export class BranchIndex {
  readonly #terms: readonly Term[];
  readonly #budget: Budget;
  readonly #byFeature = new Map<string, Term[]>();

  constructor(terms: readonly Term[], budget: Budget) {
    this.#terms = terms;
    this.#budget = budget;
    for (const term of terms) {
      for (const feature of featuresOf(term, "", 1, budget)) {
        if (this.#byFeature.get(feature)?.push(term) === undefined) this.#byFeature.set(feature, [term]);
      }
    }
  }

  /** Yields every branch, starting with those that share the writer's rarest feature. */
  *candidatesFor(writer: Term): Generator<Term, void, undefined> {
    let likely = this.#terms;
    for (const feature of featuresOf(writer, "", 1, this.#budget)) {
      const sharing = this.#byFeature.get(feature);
      if (sharing !== undefined && sharing.length < likely.length) likely = sharing;
      if (likely.length === 1) break;
    }
    yield* likely;
    if (likely !== this.#terms) yield* this.#terms;
  }
}

function* featuresOf(term: Term, path: string, level: number, budget: Budget): Generator<string, void, undefined> {
  for (const shape of conditionsOf(term, budget)) {
    const node: Node = shape.kind === "type" ? shape.node : {};
    const [value = node.pattern?.source ?? node.minimum?.text] = shape.kind === "enum" ? shape.values : [];
    if (value !== undefined) yield `${path}=${value.slice(0, 100)}`;
    if (level === LEVELS_SEARCHED) continue;
    for (const [name, inner] of node.properties ?? (node.items ? [["", node.items] as const] : [])) {
      const innerPath = `${path}/${name.slice(0, 100)}`;
      yield innerPath;
      yield* featuresOf(inner, innerPath, level + 1, budget);
    }
  }
}

/** Some of the shapes that every value of the term matches. */
export function conditionsOf(term: Term, budget: Budget, level = 0): Shape[] {
  const shape = shapeOf(term, budget);
  if (shape.kind !== "intersection" || level === LEVELS_SEARCHED) return [shape];
  return shape.terms.flatMap((each) => conditionsOf(each, budget, level + 1));
}

/** True if types, constants or a required discriminator show that no value matches two of the branches. */
export function areDisjoint(terms: readonly Term[], budget: Budget): boolean {
  if (haveOwnValues(terms, budget)) return true;
  const byType = Map.groupBy(terms, (term) => {
    const [type] = typedNodesOf(term, budget)[0]?.types ?? [];
    return type === "integer" ? "number" : type;
  });
  const isDistinct = ([type, same]: [string | undefined, Term[]]): boolean =>
    type !== undefined &&
    (same.length === 1 || haveOwnValues(same, budget) || (type === "object" && haveDiscriminator(same, budget)));
  return [...byType].every(isDistinct);
}

function typedNodesOf(term: Term, budget: Budget): Node[] {
  return conditionsOf(term, budget).flatMap((shape) => (shape.kind === "type" ? [shape.node] : []));
}

function haveDiscriminator(terms: readonly Term[], budget: Budget): boolean {
  const branches = terms.map((term) => typedNodesOf(term, budget));
  const names = branches[0]!.flatMap(({ required = [] }) => [...required]);
  return names.some((name) => {
    budget.spend(branches.length);
    const tags = branches.map(
      (nodes) => nodes.findLast(({ required }) => required?.has(name))?.properties?.get(name) ?? {},
    );
    return haveOwnValues(tags, budget);
  });
}

function haveOwnValues(terms: readonly Term[], budget: Budget): boolean {
  const seen = new Set<string>();
  return terms.every((term) => {
    const values = conditionsOf(term, budget).find((shape) => shape.kind === "enum")?.values;
    if (values === undefined) return false;
    budget.spend(values.size);
    const expected = seen.size + values.size;
    for (const value of values) seen.add(value);
    return seen.size === expected;
  });
}
