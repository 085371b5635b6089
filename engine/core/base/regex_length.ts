/** What an expression is made of, as far as its length depends on it: one class is one character. */
const PARTS =
  /\\[pPx]\{[^}]*\}|\\.|\[\^?\]?(?:\\.|\[:\w+:\]|[^\]\\])*\]|\(\?[^:)]*:?|\{(\d+)(?:,(\d*))?\}|./gsu;

/** Characters and classes of the expression with each `{n}` written out; about that for one that is wrong. */
export function writtenOutLength(pattern: string): number {
  /** Of the groups that are open, from the outermost on. */
  const lengths = [0];
  let last = 0;
  for (const [part, least, most] of pattern.matchAll(PARTS)) {
    if (part.startsWith("(")) {
      lengths.push(0);
      last = 0;
    } else if (part === ")" && lengths.length > 1) {
      last = lengths.pop()!;
      lengths[lengths.length - 1]! += last;
    } else if (least !== undefined) {
      const times = Math.max(Number(least), Number(most ?? 0), 1);
      lengths[lengths.length - 1]! += last * (times - 1);
      last *= times;
    } else if (!"*+?|^$".includes(part)) {
      last = 1;
      lengths[lengths.length - 1]! += last;
    }
  }
  return lengths.reduce((sum, length) => sum + length, 0);
}
