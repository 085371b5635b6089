import type { SeededRandom } from "../programs/seeded_random.ts";

/** Deletes, repeats or replaces a few tokens, which keeps more texts parseable than changing characters would. */
export function mutatedText(text: string, random: SeededRandom, extraTokens: readonly string[]): string {
  const tokens: string[] = text.match(/"(?:[^"\\]|\\.)*"|[\w.]+|\s+|[^]/g) ?? [];
  const anyOf = (items: readonly string[]): string => items[random.between(0, items.length - 1)] ?? "";
  for (let edits = random.between(1, 2); edits > 0; edits--) {
    const at = random.between(0, tokens.length - 1);
    const alike = tokens.filter((token) => /^["\w]/.test(token) && (token[0] === '"') === (tokens[at]?.[0] === '"'));
    if (random.chance(0.15)) tokens.splice(at, random.between(1, 8));
    else if (/^["\w]/.test(tokens[at] ?? "") || random.chance(0.1))
      tokens[at] = anyOf(random.chance(0.6) ? alike : extraTokens);
  }
  return tokens.join("");
}

export function mutatedBytes(bytes: Uint8Array, random: SeededRandom): Uint8Array {
  const result = [...bytes];
  for (let edits = random.between(1, 3); edits > 0; edits--) {
    const byte = random.chance(0.5) ? random.between(0, 20) : random.between(0, 255);
    result.splice(random.between(0, result.length), Number(random.chance(0.8)), ...(random.chance(0.9) ? [byte] : []));
  }
  return Uint8Array.from(result);
}
