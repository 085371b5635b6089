import { assert } from "./assert.ts";

/** The boolean inputs of a decision. */
export type Facts = Readonly<Record<string, boolean>>;

/** A condition and the name of its outcome. A fact that `when` omits matches either value. */
export interface Row<Name extends string, Known extends Facts> {
  readonly name: Name;
  readonly when: Partial<Known>;
}

/**
 * Evaluates a decision table. Every combination of facts must match exactly one row, so that no case is missing and row
 * order is irrelevant. Tests verify this with `oddCombinations`.
 */
export function decide<Name extends string, Known extends Facts>(
  table: readonly Row<Name, Known>[],
  facts: Known,
): Name {
  const row = table.find(({ when }) => meets(when, facts));
  assert(row !== undefined, "no row for these facts", JSON.stringify(facts));
  return row.name;
}

/** Returns the combinations that match no row or several rows. A correct table has none. */
export function oddCombinations<Name extends string, Known extends Facts>(
  table: readonly Row<Name, Known>[],
): { readonly facts: Known; readonly rows: readonly Name[] }[] {
  const names = [...new Set(table.flatMap(({ when }) => Object.keys(when)))];
  const odd: { facts: Known; rows: Name[] }[] = [];
  for (let bits = 0; bits < 2 ** names.length; bits++) {
    const facts = Object.fromEntries(names.map((name, at) => [name, ((bits >> at) & 1) === 1])) as Known;
    const rows = table.filter(({ when }) => meets(when, facts)).map(({ name }) => name);
    if (rows.length !== 1) odd.push({ facts, rows });
  }
  return odd;
}

function meets<Known extends Facts>(when: Partial<Known>, facts: Known): boolean {
  for (const name in when) {
    if (when[name] !== facts[name]) return false;
  }
  return true;
}
