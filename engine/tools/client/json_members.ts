/** Takes JSON apart without converting numbers, so that 64-bit integers keep their digits. */

export function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/** The members of an object by name, or the items of an array by index, as source text. `json` must be valid. */
export function jsonMembers(json: string): Map<string | number, string> {
  const members = new Map<string | number, string>();
  const first = json.search(/\S/);
  if (json[first] !== "{" && json[first] !== "[") return members;
  let name: string | null = null;
  for (let at = first + 1, start = first + 1, depth = 1; depth > 0; at++) {
    const char = json[at];
    if (char === '"') at = closingQuote(json, at);
    else if (char === "{" || char === "[") depth++;
    else if (char === "}" || char === "]") depth--;
    if (depth === 1 && char === ":") [name, start] = [JSON.parse(json.slice(start, at)) as string, at + 1];
    else if (depth === 0 || (depth === 1 && char === ",")) {
      const text = json.slice(start, at).trim();
      if (text !== "") members.set(name ?? members.size, text);
      start = at + 1;
    }
  }
  return members;
}

function closingQuote(json: string, opening: number): number {
  let at = opening + 1;
  while (json[at] !== '"') at += json[at] === "\\" ? 2 : 1;
  return at;
}

/** Valid JSON has line breaks only between tokens, so removing them changes no value. */
export function jsonOnOneLine(json: string): string {
  return json.replace(/[\r\n][ \t\r\n]*/g, "");
}
