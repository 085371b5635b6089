/** Extracts the string literals of TypeScript source. TypeScript 7 has no parser that a program can call. */

export interface Literal {
  /** Each `${...}` is reduced to `${}`, and literals that `+` joins are one. */
  readonly text: string;
  /** The source right before the literal, such as `help: `. */
  readonly before: string;
}

const BEFORE_LENGTH = 20;
const COMMENT = /\/\/.*|\/\*[^]*?\*\//y;
const QUOTED = /"(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*'/y;
/** A slash after an operand is a division. */
const REGEX = /(?<=(?:[(,=:[!&|?{;]|=>|return)\s*)\/(?:[^/\\[\n]|\\.|\[(?:[^\]\\\n]|\\.)*\])+\//y;
const TEMPLATE_TEXT = /(?:[^`\\$]|\\[^]|\$(?!\{))*/y;
const PLAIN_CODE = /[^"'`/{}]+/y;

export function literalsIn(source: string): Literal[] {
  const found: Literal[] = [];
  let at = 0;

  function take(pattern: RegExp): string | null {
    pattern.lastIndex = at;
    const text = pattern.exec(source)?.[0] ?? null;
    at += text?.length ?? 0;
    return text;
  }

  function template(): string {
    let text = "";
    for (at++; ; text += "${}") {
      text += take(TEMPLATE_TEXT)!;
      if (source[at++] !== "$") return text;
      at++;
      code();
    }
  }

  /** Reads up to the brace that closes the current block. */
  function code(): void {
    let last = { index: -1, end: 0 };
    while (at < source.length) {
      if ((take(PLAIN_CODE) ?? take(COMMENT) ?? take(REGEX)) !== null) continue;
      const start = at;
      const raw = source[at] === "`" ? template() : take(QUOTED)?.slice(1, -1);
      if (raw === undefined) {
        const character = source[at++];
        if (character === "}") return;
        if (character === "{") code();
        continue;
      }
      const text = raw.replaceAll(/\\([^])/g, (_, escaped: string) => (escaped === "n" ? "\n" : escaped));
      const previous = source.slice(last.end, start).trim() === "+" ? found[last.index] : undefined;
      if (previous === undefined) {
        const before = source.slice(Math.max(0, start - BEFORE_LENGTH), start);
        last = { index: found.push({ text, before }) - 1, end: at };
      } else {
        found[last.index] = { ...previous, text: previous.text + text };
        last.end = at;
      }
    }
  }

  code();
  return found;
}
