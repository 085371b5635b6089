/**
 * Translates Java regular expressions to JavaScript. Constructs whose meaning differs are rewritten or rejected, so an
 * expression matches the same text as in Kafka.
 */

/** Returns the equivalent of `Pattern.compile(pattern)`, with the flags `g` and `v`, or an error message. */
export function translateJavaRegex(pattern: string): RegExp | string {
  const [prefix = "", flags = ""] = /^\(\?([is]+)\)/.exec(pattern) ?? [];
  const mode = { ignoresCase: flags.includes("i"), dotIsAll: flags.includes("s") };
  const body = pattern
    .slice(prefix.length)
    .replace(
      /\\Q(.*?)(?:\\E|$)|\\./gs,
      (whole, quoted?: string) => quoted?.replace(/./gsu, (char) => `\\x{${hexOf(char.codePointAt(0)!)}}`) ?? whole,
    );
  try {
    return new RegExp(new Translation(body, mode).expression(), "gv");
  } catch (error) {
    if (error instanceof Unsupported) return `${error.message} is not supported`;
    if (error instanceof SyntaxError) return "it is no regular expression";
    throw error;
  }
}

class Unsupported extends Error {}

interface Mode {
  /** Applies only to ASCII letters, as in Java. */
  readonly ignoresCase: boolean;
  readonly dotIsAll: boolean;
}

const LINE_END = String.raw`\n\r\x85\u2028\u2029`;
const END = String.raw`(?=(?:\r\n|[${LINE_END}])?$)`;
const ANCHORS: Readonly<Record<string, string>> = { A: "^", z: "$", Z: END, b: "\\b", B: "\\B" };
const CONTROLS: Readonly<Record<string, number>> = { t: 9, n: 10, f: 12, r: 13, a: 7, e: 27 };
/** Excludes surrogate escapes, because Java combines a pair into one code point. */
const CODE_POINT = /^\\(?:x\{([\da-fA-F]{1,6})\}|x([\da-fA-F]{2})|u(?![dD][89a-fA-F])([\da-fA-F]{4}))/;
const SPACE = String.raw` \t-\r`;
const PUNCTUATION = String.raw`\x21-\x2f\x3a-\x40\x5b-\x60\x7b-\x7e`;

/** Keyed by the letter after the backslash. The uppercase letter negates the class. */
const SHORT_CLASSES: Readonly<Record<string, string>> = {
  d: "0-9",
  w: "a-zA-Z0-9_",
  s: SPACE,
  h: String.raw` \t\xa0\u1680\u180e\u2000-\u200a\u202f\u205f\u3000`,
  v: String.raw`\n-\r\x85\u2028\u2029`,
};

/** In Java these match only ASCII. */
const POSIX_CLASSES: ReadonlyMap<string, string> = new Map(
  Object.entries({
    Lower: "a-z",
    Upper: "A-Z",
    Alpha: "a-zA-Z",
    Digit: "0-9",
    Alnum: "a-zA-Z0-9",
    XDigit: "0-9a-fA-F",
    Punct: PUNCTUATION,
    Space: SPACE,
    Blank: " \\t",
    ASCII: "\\x00-\\x7f",
    Cntrl: "\\x00-\\x1f\\x7f",
    Graph: "\\x21-\\x7e",
    Print: "\\x20-\\x7e",
  }),
);

/** A code point, or a class in the runtime's syntax. */
type Atom = number | string;

class Translation {
  readonly #mode: Mode;
  #rest: string;

  constructor(pattern: string, mode: Mode) {
    this.#rest = pattern;
    this.#mode = mode;
  }

  expression(): string {
    let source = "";
    while (this.#rest !== "") source += this.#term();
    return source;
  }

  #term(): string {
    const repeat = this.#take(/^(?:[*+?]|\{\d+(?:,\d*)?\})([?+]?)/);
    if (repeat?.[1] === "+") throw new Unsupported(`the possessive quantifier ${repeat[0]}`);
    const same = repeat ?? this.#take(/^(?:[|)^]|\((?!\?)|\(\?(?:[:=!]|<[=!]|<[a-zA-Z][a-zA-Z0-9]*>))/);
    if (same !== null) return same[0];
    const reference = this.#mode.ignoresCase ? null : this.#take(/^\\(?:[1-9](?!\d)|k<\w+>)/);
    if (reference !== null) return reference[0];
    const other = this.#take(/^(?:\(\?[^:)]{0,8}[:)]?|\{)/);
    if (other !== null) throw new Unsupported(other[0]);
    if (this.#take(/^\$/) !== null) return END;
    if (this.#take(/^\./) !== null) return this.#mode.dotIsAll ? "[\\s\\S]" : `[^${LINE_END}]`;
    const anchor = this.#take(/^\\([AzZbB])/);
    if (anchor !== null) return ANCHORS[anchor[1]!]!;
    const atom = this.#atom();
    return typeof atom === "string" ? atom : `[${this.#range(atom, atom)}]`;
  }

  #atom(): Atom {
    const opening = this.#take(/^\[\^?/);
    if (opening !== null) return `${opening[0]}${this.#members()}]`;
    const plain = this.#take(/^(?:[^\\]|\\[^a-zA-Z0-9])/u);
    if (plain !== null) return plain[0].codePointAt(plain[0].startsWith("\\") ? 1 : 0)!;
    const coded = this.#take(CODE_POINT);
    if (coded !== null) return Number.parseInt(coded[1] ?? coded[2] ?? coded[3]!, 16);
    const property = this.#take(/^\\([pP])(?:\{([^}]*)\}|([A-Z]))/);
    if (property !== null) {
      return `[${property[1] === "P" ? "^" : ""}${this.#property(property[2] ?? property[3]!)}]`;
    }
    const letter = this.#rest.charAt(1);
    this.#rest = this.#rest.slice(2);
    const short = SHORT_CLASSES[letter.toLowerCase()];
    if (short !== undefined) return `[${letter === letter.toLowerCase() ? "" : "^"}${short}]`;
    const control = CONTROLS[letter];
    if (control === undefined) throw new Unsupported(`\\${letter}`);
    return control;
  }

  /** Parses a character class up to its closing bracket. A leading `]` is a literal. */
  #members(): string {
    let members = "";
    do {
      if (this.#rest === "") throw new SyntaxError("an open class");
      if (this.#rest.startsWith("&&")) throw new Unsupported("the intersection && of classes");
      const from = this.#atom();
      const isRange = typeof from === "number" && this.#take(/^-(?![\][])/) !== null;
      const to = isRange ? this.#atom() : from;
      if (isRange && typeof to === "string") throw new SyntaxError("a range that ends in a class");
      members += typeof from === "string" ? from : this.#range(from, to as number);
    } while (this.#take(/^\]/) === null);
    return members;
  }

  #property(name: string): string {
    const posix = POSIX_CLASSES.get(name);
    const category = /^(?:Is)?([LMNPSZC][a-z]?|(?<=Is)Alphabetic)$/.exec(name)?.[1];
    const hasCase = /^(Lower|Upper|(Is)?L[ult])$/.test(name);
    if ((posix ?? category) === undefined || (hasCase && this.#mode.ignoresCase)) {
      throw new Unsupported(`\\p{${name}}`);
    }
    return posix ?? `\\p{${category}}`;
  }

  #range(from: number, to: number): string {
    const ranges: (readonly [number, number])[] = [[from, to]];
    for (const [first, other] of this.#mode.ignoresCase
      ? ([
          [0x41, 0x61],
          [0x61, 0x41],
        ] as const)
      : []) {
      const low = Math.max(from, first);
      const high = Math.min(to, first + 25);
      if (low <= high) ranges.push([low - first + other, high - first + other]);
    }
    return ranges.map(([low, high]) => `\\u{${hexOf(low)}}-\\u{${hexOf(high)}}`).join("");
  }

  #take(start: RegExp): RegExpExecArray | null {
    const match = start.exec(this.#rest);
    if (match !== null) this.#rest = this.#rest.slice(match[0].length);
    return match;
  }
}

function hexOf(codePoint: number): string {
  return codePoint.toString(16);
}
