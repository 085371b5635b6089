import { assert } from "./assert.ts";

/** What a decision looks at, each a yes or a no. */
export type Facts = Readonly<Record<string, boolean>>;

/** One row: what must be so, and what is done then. A fact that `when` leaves out does not matter. */
export interface Row<Name extends string, Known extends Facts> {
  readonly name: Name;
  readonly when: Partial<Known>;
}

/**
 * A decision that guards data, written as a table: every combination of facts meets exactly one row, so
 * that no case is forgotten and none depends on the order of the rows. `oddCombinations` proves it in a test.
 */
export function decide<Name extends string, Known extends Facts>(
  table: readonly Row<Name, Known>[],
  facts: Known,
): Name {
  const row = table.find(({ when }) => meets(when, facts));
  assert(row !== undefined, "no row for these facts", JSON.stringify(facts));
  return row.name;
}

/** The combinations that meet no row, or more than one: none, in a table that is right. */
export function oddCombinations<Name extends string, Known extends Facts>(
  table: readonly Row<Name, Known>[],
): { readonly facts: Known; readonly rows: readonly Name[] }[] {
  const names = [...new Set(table.flatMap(({ when }) => Object.keys(when)))];
  const odd: { facts: Known; rows: Name[] }[] = [];
  for (let bits = 0; bits < 2 ** names.length; bits++) {
    const facts = Object.fromEntries(names.map((name, at) => [name, (bits >> at & 1) === 1])) as Known;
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
