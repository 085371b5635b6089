/** One login module of a JAAS text: `package.Module required name="value" other="value";` */
export interface JaasEntry {
  readonly module: string;
  readonly options: ReadonlyMap<string, string>;
}

const FLAGS: ReadonlySet<string> = new Set(["required", "requisite", "sufficient", "optional"]);
const END = ";";

/**
 * Reads `sasl.jaas.config` as Java does. Returns a text instead when that is wrong; it quotes nothing of what
 * was read, which may be a password.
 */
export function parseJaas(text: string): JaasEntry | string {
  const tokens = tokensOf(text);
  if (typeof tokens === "string") return tokens;
  const [module, flag, ...rest] = tokens;
  if (module?.isWord !== true) return "it names no login module";
  if (flag?.isWord !== true || !FLAGS.has(flag.text.toLowerCase())) {
    return "the word required must follow the login module";
  }
  const options = new Map<string, string>();
  for (let at = 0; at < rest.length; at += 3) {
    const [name, equals, value] = rest.slice(at, at + 3);
    if (isSign(name, END)) {
      return at === rest.length - 1 ? { module: module.text, options } : "it goes on behind its ;";
    }
    if (!name!.isWord || !isSign(equals, "=") || value?.isWord !== true) {
      const rule = 'write each as name="value", with the quotes, and a ; behind the last';
      return `option ${at / 3 + 1} is none: ${rule}`;
    }
    options.set(name!.text, value.text);
  }
  return "the ; at its end is missing";
}

interface Token {
  readonly text: string;
  /** A name or a quoted text; else a single sign. */
  readonly isWord: boolean;
}

function isSign(token: Token | undefined, sign: string): boolean {
  return token?.isWord === false && token.text === sign;
}

/** A slash begins a comment, a bare word no digit: so it is with the tokens of Java. */
const TOKEN = new RegExp([
  /[\0- ]+|\/\*[\s\S]*?\*\/|\/[^\r\n]*/,
  /"((?:\\[^\r\n]|[^"\\\r\n])*)"|'((?:\\[^\r\n]|[^'\\\r\n])*)'/,
  /([A-Za-z_$\u00a0-\uffff][\w.$\u00a0-\uffff-]*)|[^"'\w]/,
].map(({ source }) => source).join("|"), "y");

function tokensOf(text: string): Token[] | string {
  const tokens: Token[] = [];
  TOKEN.lastIndex = 0;
  while (TOKEN.lastIndex < text.length) {
    const match = TOKEN.exec(text);
    if (match === null) return "a quote does not end, or a value that begins with a digit is not in quotes";
    const [whole, double, single, word] = match;
    const quoted = double ?? single;
    if (quoted !== undefined) tokens.push({ text: unescaped(quoted), isWord: true });
    else if (word !== undefined) tokens.push({ text: word, isWord: true });
    else if (!/^[\0- /]/.test(whole)) tokens.push({ text: whole, isWord: false });
  }
  return tokens;
}

const CONTROLS: Readonly<Record<string, string>> = {
  a: "\x07", b: "\b", f: "\f", n: "\n", r: "\r", t: "\t", v: "\x0b",
};

function unescaped(text: string): string {
  return text.replace(/\\([0-3][0-7]{0,2}|[4-7][0-7]?|[\s\S])/g, (_, escaped: string) =>
    /^[0-7]/.test(escaped) ? String.fromCharCode(Number.parseInt(escaped, 8)) : CONTROLS[escaped] ?? escaped);
}
