import { Budget, REFERENCES_MAX, TOTAL_TEXT_MAX, withinTextLimit } from "./limits.ts";
import { SchemaError, type SchemaSource } from "./schema.ts";

export type Reference = SchemaSource["references"][number];

/** All direct and indirect references, each after those that it needs. Enforces the limits on size and number. */
export function referencesInOrder(root: SchemaSource): Reference[] {
  let characters = withinTextLimit(root.text).length;
  const ordered: Reference[] = [];
  const namesOf = new Map<SchemaSource, Set<string>>();
  const open = new Set([root]);
  const budget = Budget.forSchema("the chain of references");
  const visit = (reference: Reference, depth: number): void => {
    const { name, source } = reference;
    budget.spend(1, depth);
    if (open.has(source)) throw new SchemaError(`the reference ${name} is part of a cycle`);
    if (source.type !== root.type) throw new SchemaError(`the reference ${name} is ${source.type}, not ${root.type}`);
    const names = namesOf.get(source) ?? new Set();
    if (names.has(name)) return;
    namesOf.set(source, names.add(name));
    characters += withinTextLimit(source.text).length;
    if (characters > TOTAL_TEXT_MAX) {
      throw new SchemaError(`the schema and its references exceed the limit of ${TOTAL_TEXT_MAX} characters`);
    }
    open.add(source);
    for (const each of source.references) visit(each, depth + 1);
    open.delete(source);
    if (ordered.push(reference) > REFERENCES_MAX) {
      throw new SchemaError(`the schema exceeds the limit of ${REFERENCES_MAX} references`);
    }
  };
  for (const reference of root.references) visit(reference, 1);
  return ordered;
}

/** Runs `parse`, and names the reference in its errors. */
export function inReference<Result>(name: string, parse: () => Result): Result {
  try {
    return parse();
  } catch (error) {
    throw error instanceof SchemaError ? new SchemaError(`in the reference ${name}: ${error.message}`) : error;
  }
}
