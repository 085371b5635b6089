/**
 * Characters that move the cursor, start an escape sequence, or reorder the text after them. The escapes that
 * replace them are JSON's, so JSON keeps its meaning.
 */
const CONTROLS = /[\0-\x08\x0b-\x1f\x7f-\x9f\u2028\u2029\u202a-\u202e\u2066-\u2069]/g;

/** Escapes user-supplied text for a single line of output. */
export function printable(text: string): string {
  return printableLines(text).replaceAll("\n", "\\n");
}

/** Like `printable`, but preserves line feeds. */
export function printableLines(text: string): string {
  return text.replace(CONTROLS, (char) =>
    char === "\r" ? "\\r" : `\\u${char.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}
