/** One login module of a JAAS text: `package.Module required name="value" other="value";` */
export interface JaasEntry {
  readonly module: string;
  readonly options: ReadonlyMap<string, string>;
}

const FLAGS: ReadonlySet<string> = new Set(["required", "requisite", "sufficient", "optional"]);
const END = ";";

/** Parses `sasl.jaas.config` as Java does, or returns an error message. Errors never quote the secret input. */
export function parseJaas(text: string): JaasEntry | string {
  const tokens = tokensOf(text, TOKEN);
  return typeof tokens === "string" ? tokens : entryOf(tokens);
}

/** The inverse of `parseJaas`. */
export function formatJaas({ module, options }: JaasEntry): string {
  // `$` is escaped so that a config provider cannot mistake a password for a placeholder.
  const quoted = (text: string): string =>
    `"${text.replaceAll(/["\\\r\n$]/g, (sign) => `\\${sign.charCodeAt(0).toString(8).padStart(3, "0")}`)}"`;
  const pairs = Array.from(options, ([name, value]) => ` ${quoted(name)}=${quoted(value)}`);
  return `${module} required${pairs.join("")};`;
}

/** The login modules of each section. */
export type JaasFile = ReadonlyMap<string, readonly JaasEntry[]>;

/** The value of a system property, or null. */
type PropertyText = (name: string) => string | null;

/**
 * Parses sections of the form `Name { entry; entry; };` and expands `${property}` in their values. Like `parseJaas`, it
 * returns an error message that does not quote the input if the file is invalid.
 */
export function parseJaasFile(text: string, propertyText: PropertyText): JaasFile | string {
  const tokens = tokensOf(text.replace(/^\ufeff/, ""), FILE_TOKEN);
  if (typeof tokens === "string") return tokens;
  const sections = new Map<string, JaasEntry[]>();
  while (tokens.length > 0) {
    const place = `section ${sections.size + 1}`;
    const [name, open, ...body] = tokens.splice(0, tokens.findIndex((token) => isPunctuation(token, "}")) + 1);
    if (name?.isWord !== true || !isPunctuation(open, "{")) return `${place}: write it as Name { ... };`;
    if (sections.has(name.text)) return `${place} has the name of an earlier one: remove one of them`;
    const entries = entriesOf(body.slice(0, -1), propertyText);
    if (typeof entries === "string") return `${place}: ${entries}`;
    sections.set(name.text, entries);
    if (isPunctuation(tokens[0], END)) tokens.shift();
  }
  return sections;
}

const PLACEHOLDER = /\$\{([^{}]+)\}/g;

function entriesOf(body: readonly Token[], propertyText: PropertyText): JaasEntry[] | string {
  const names = body.flatMap(({ text }) => Array.from(text.matchAll(PLACEHOLDER), ([, name]) => name!));
  // Taken literally, a placeholder would be a password that anybody can guess.
  if (names.some((name) => propertyText(name) === null)) {
    return "a placeholder names a property that is not set: write the value itself";
  }
  const tokens = body.map(({ isWord, text }) => ({
    isWord,
    text: text.replaceAll(PLACEHOLDER, (_, name: string) => propertyText(name)!),
  }));
  const entries: JaasEntry[] = [];
  while (tokens.length > 0) {
    const length = tokens.findIndex((token) => isPunctuation(token, END)) + 1;
    const entry = entryOf(tokens.splice(0, length || tokens.length));
    if (typeof entry === "string") return entry;
    entries.push(entry);
  }
  return entries;
}

function entryOf(tokens: readonly Token[]): JaasEntry | string {
  const [module, flag, ...rest] = tokens;
  if (module?.isWord !== true) return "it names no login module";
  if (flag?.isWord !== true || !FLAGS.has(flag.text.toLowerCase())) {
    return "the word required must follow the login module";
  }
  const options = new Map<string, string>();
  for (let at = 0; at < rest.length; at += 3) {
    const [name, equals, value] = rest.slice(at, at + 3);
    if (isPunctuation(name, END)) {
      return at === rest.length - 1 ? { module: module.text, options } : "it goes on behind its ;";
    }
    if (!name!.isWord || !isPunctuation(equals, "=") || value?.isWord !== true) {
      const rule = 'write each as name="value", with the quotes, and a ; behind the last';
      return `option ${at / 3 + 1} is none: ${rule}`;
    }
    options.set(name!.text, value.text);
  }
  return "the ; at its end is missing";
}

interface Token {
  readonly text: string;
  /** True for a name or quoted string, false for a punctuation character. */
  readonly isWord: boolean;
}

function isPunctuation(token: Token | undefined, sign: string): boolean {
  return token?.isWord === false && token.text === sign;
}

/** As in Java's tokenizer, a slash starts a comment and an unquoted word cannot start with a digit. */
const TOKEN = new RegExp(
  [
    /[\0- ]+|\/\*[\s\S]*?\*\/|\/[^\r\n]*/,
    /"((?:\\[^\r\n]|[^"\\\r\n])*)"|'((?:\\[^\r\n]|[^'\\\r\n])*)'/,
    /([A-Za-z_$\u00a0-\uffff][\w.$\u00a0-\uffff-]*)|[^"'\w]/,
  ]
    .map(({ source }) => source)
    .join("|"),
  "y",
);

/** In a file, a comment that is never closed runs to the end, and a line may be commented out with `#`. */
const FILE_TOKEN = new RegExp(String.raw`/\*(?![^]*\*/)[^]*|(?<=^[ \t]*)(?<comment>#.*)|${TOKEN.source}`, "my");

function tokensOf(text: string, pattern: RegExp): Token[] | string {
  const tokens: Token[] = [];
  pattern.lastIndex = 0;
  while (pattern.lastIndex < text.length) {
    const match = pattern.exec(text);
    if (match === null) return "a quote does not end, or a value that begins with a digit is not in quotes";
    const [whole] = match;
    const [double, single, word] = match.slice(-3);
    const quoted = double ?? single;
    if (quoted !== undefined) tokens.push({ text: unescaped(quoted), isWord: true });
    else if (word !== undefined) tokens.push({ text: word, isWord: true });
    else if (!/^[\0- /]/.test(whole) && match.groups?.["comment"] === undefined) {
      tokens.push({ text: whole, isWord: false });
    }
  }
  return tokens;
}

const CONTROLS: Readonly<Record<string, string>> = {
  a: "\x07",
  b: "\b",
  f: "\f",
  n: "\n",
  r: "\r",
  t: "\t",
  v: "\x0b",
};

function unescaped(text: string): string {
  return text.replace(/\\([0-3][0-7]{0,2}|[4-7][0-7]?|[\s\S])/g, (_, escaped: string) =>
    /^[0-7]/.test(escaped) ? String.fromCharCode(Number.parseInt(escaped, 8)) : (CONTROLS[escaped] ?? escaped),
  );
}
