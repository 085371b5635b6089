import { positionIn } from "../json_text.ts";
import { type Budget, excerpt, NAME_MAX } from "../limits.ts";
import { SchemaError } from "../schema.ts";
import { unescaped } from "./literals.ts";

const SPACE = /\s*/y;
const TOKEN = /[A-Za-z_]\w*|0[xX]\w+|(?:\d+\.?\d*|\.\d+)(?:[eE][+-]?\d+)?\w*|[^]/y;

/** The tokens of `.proto` text, without its comments. */
export class Tokens {
  /** A string keeps its quotes. Empty at the end of the text. */
  current = "";
  readonly #text: string;
  readonly #budget: Budget;
  #start = 0;
  #end = 0;

  constructor(text: string, budget: Budget) {
    this.#text = text;
    this.#budget = budget;
    budget.spendOnText(text.length);
    this.next();
  }

  get isString(): boolean {
    return this.current[0] === '"' || this.current[0] === "'";
  }

  get isIdentifier(): boolean {
    return /^[A-Za-z_]/.test(this.current);
  }

  /** Returns the current token, and moves on. */
  next(): string {
    const token = this.current;
    this.#budget.spend(2);
    this.#start = this.#afterSpace(this.#end);
    this.#end = this.#endOfToken(this.#start);
    this.current = this.#text.slice(this.#start, this.#end);
    if (this.current.length > NAME_MAX && !this.isString)
      this.expected(`a name within the limit of ${NAME_MAX} characters`);
    return token;
  }

  /** The first character after the current token. */
  peek(): string | undefined {
    return this.#text[this.#afterSpace(this.#end)];
  }

  take(token: string): boolean {
    if (this.current !== token) return false;
    this.next();
    return true;
  }

  expect(token: string): void {
    if (!this.take(token)) this.expected(`'${token}'`);
  }

  identifier(): string {
    return this.isIdentifier ? this.next() : this.expected("a name");
  }

  dottedName(): string {
    let name = this.identifier();
    while (this.take(".")) name += `.${this.identifier()}`;
    return name.length > NAME_MAX ? this.fail(`a name exceeds the limit of ${NAME_MAX} characters`) : name;
  }

  typeName(): string {
    return (this.take(".") ? "." : "") + this.dottedName();
  }

  /** Joins adjacent strings into one byte string. */
  string(): string {
    if (!this.isString) this.expected("a string");
    let bytes = "";
    while (this.isString) {
      this.#budget.spend(/[^ -[\]-~]/.test(this.current) ? this.current.length : 0);
      bytes += unescaped(this.next().slice(1, -1));
    }
    return bytes;
  }

  expected(what: string): never {
    return this.fail(
      `expected ${what}, found ${this.current === "" ? "the end of the text" : `'${excerpt(this.current)}'`}`,
    );
  }

  fail(reason: string): never {
    throw new SchemaError(`invalid Protobuf at ${positionIn(this.#text, this.#start)}: ${reason}`);
  }

  #afterSpace(from: number): number {
    const text = this.#text;
    for (let at = from; ;) {
      SPACE.lastIndex = at;
      SPACE.test(text);
      at = SPACE.lastIndex;
      const closing = text.startsWith("//", at) ? "\n" : text.startsWith("/*", at) ? "*/" : undefined;
      if (closing === undefined) return at;
      const end = text.indexOf(closing, at + 2);
      if (end < 0) return closing === "\n" ? text.length : this.fail("the next comment does not end");
      at = end + closing.length;
    }
  }

  #endOfToken(start: number): number {
    const text = this.#text;
    const first = text[start];
    if (first !== '"' && first !== "'") {
      TOKEN.lastIndex = start;
      return TOKEN.test(text) ? TOKEN.lastIndex : start;
    }
    for (let at = start + 1; at < text.length && text[at] !== "\n"; at += text[at] === "\\" ? 2 : 1) {
      if (text[at] === first) return at + 1;
    }
    return this.fail("the string does not end on its line");
  }
}
