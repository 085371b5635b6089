/** The most whitespace that a match allows between two tokens: enough for a line break and a deep indent. */
const GAP_LENGTH_MAX = 128;
const GAP = `\\s{0,${GAP_LENGTH_MAX}}`;

/** Some JSON encoders (Go, Gson, PHP, .NET) escape these characters for HTML safety. */
const OFTEN_ESCAPED = /[/<>&'=+]/;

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
  if (!isJson && !OFTEN_ESCAPED.test(text)) return null;
  // Gaps are never adjacent or at either end, which avoids costly backtracking over whitespace.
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
