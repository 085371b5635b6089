type Values = ReadonlyMap<string, string>;

/** The configs that were changed or deleted, and then those that were added. */
export function changedNames(before: Values = new Map(), now: Values = new Map()): string[] {
  const names: string[] = [];
  let keptCount = 0;
  before.forEach((value, name) => {
    const later = now.get(name);
    if (later !== undefined) keptCount++;
    if (later !== value) names.push(name);
  });
  if (keptCount < now.size) for (const name of now.keys()) if (!before.has(name)) names.push(name);
  return names;
}
