/** The most whitespace that a match allows between two tokens: enough for a line break and a deep indent. */
const GAP_LENGTH_MAX = 128;
const GAP = `\\s{0,${GAP_LENGTH_MAX}}`;

/** Some JSON encoders (Go, Gson, PHP, .NET) escape these characters for HTML safety. */
const OFTEN_ESCAPED = /[/<>&'=+]/;

/** All encoders escape these inside a string. */
const ALWAYS_ESCAPED = /["\\\0-\x1f]/;

export interface JsonPattern {
  /** Expects lower-case input. */
  readonly regex: RegExp;
  /** An upper bound on the length of a match. */
  readonly lengthMax: number;
}

/**
 * The web UI shows JSON indented and unescaped, and users search for what they see. The pattern matches such text
 * regardless of stored whitespace and escaping. Returns null if the text needs no such pattern.
 */
export function jsonPatternOf(text: string): JsonPattern | null {
  const isJson = /["{}[\]]/.test(text);
  const isEscapedInString = ALWAYS_ESCAPED.test(text);
  if (!isJson && !isEscapedInString && !OFTEN_ESCAPED.test(text)) return null;
  // Gaps are never adjacent or at either end, which avoids costly backtracking over whitespace.
  const tokens = isJson ? text.split(/([{}[\],:])/).map((token) => token.trim()) : [text];
  const words = tokens.filter((token) => token !== "");
  const sourceOf = (spellings: (char: string) => string[]): string =>
    words.map((word) => word.replace(/[^]/gu, (char) => anyOf(spellings(char)))).join(GAP);
  // A choice between one backslash and two at each character would backtrack exponentially.
  const sources = [spellingsOf, ...(isEscapedInString ? [spellingsInString] : [])].map(sourceOf);
  const lengthMax = text.length * "\\u0000".length + (words.length - 1) * GAP_LENGTH_MAX;
  return { regex: new RegExp(sources.join("|")), lengthMax };
}

function spellingsOf(char: string): string[] {
  const small = char.toLowerCase();
  const forms = [small];
  if (OFTEN_ESCAPED.test(char) || char > "~") forms.push(asciiOnly(char), asciiOnly(small));
  if (char === "/") forms.push("\\/");
  return forms;
}

function spellingsInString(char: string): string[] {
  return ALWAYS_ESCAPED.test(char) ? [JSON.stringify(char).slice(1, -1), asciiOnly(char)] : spellingsOf(char);
}

function anyOf(forms: readonly string[]): string {
  const sources = [...new Set(forms)].map((form) => form.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&"));
  return sources.length === 1 ? sources[0]! : `(?:${sources.join("|")})`;
}

function asciiOnly(text: string): string {
  return text.replace(/[^]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`);
}
