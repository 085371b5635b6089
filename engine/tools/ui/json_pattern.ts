/** White space between two tokens that a search still bridges: a line break and a deep indent. */
const GAP_LENGTH_MAX = 128;
const GAP = `\\s{0,${GAP_LENGTH_MAX}}`;

/** Some JSON writers escape these for HTML's sake: Go's, Gson, PHP's, .NET's. */
const OFTEN_ESCAPED = /[/<>&'=+]/;

export interface JsonPattern {
  /** For text in lower case. */
  readonly regex: RegExp;
  /** No match is longer. */
  readonly lengthMax: number;
}

/**
 * The page shows JSON indented and unescaped, and people search for what they see. This matches such text as
 * any writer may have stored it. Null: the text has nothing that writers differ in.
 */
export function jsonPatternOf(text: string): JsonPattern | null {
  const isJson = /["{}[\]]/.test(text);
  if (!isJson && !OFTEN_ESCAPED.test(text)) return null;
  // Never two gaps in a row, nor one at an end: a search must not backtrack over white space.
  const tokens = isJson ? text.split(/([{}[\],:])/).map((token) => token.trim()) : [text];
  const spelt = tokens.filter((token) => token !== "").map((token) => token.replace(/[^]/gu, spellingsOf));
  const lengthMax = text.length * "\\u0000".length + (spelt.length - 1) * GAP_LENGTH_MAX;
  return { regex: new RegExp(spelt.join(GAP)), lengthMax };
}

function spellingsOf(char: string): string {
  const small = char.toLowerCase();
  const forms = [small];
  if (OFTEN_ESCAPED.test(char) || char > "~") forms.push(asciiOnly(char), asciiOnly(small));
  if (char === "/") forms.push("\\/");
  const sources = [...new Set(forms)].map((form) => form.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&"));
  return sources.length === 1 ? sources[0]! : `(?:${sources.join("|")})`;
}

function asciiOnly(text: string): string {
  return text.replace(/[^]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`);
}
