/** JSON without the losses of `JSON.parse`: numbers stay exact, keys keep their order, and `__proto__` is a key. */
import { type Budget, DIGITS_MAX, excerpt } from "./limits.ts";

export type Json = null | boolean | string | JsonNumber | Json[] | JsonObject;
export type JsonObject = Map<string, Json>;
export type JsonKind = "null" | "boolean" | "string" | "number" | "array" | "object";

export class JsonNumber {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }

  get value(): number {
    return Number(this.text);
  }

  /** Whether it is written without a fraction and an exponent. */
  get isIntegerLiteral(): boolean {
    return !/[.eE]/.test(this.text);
  }
}

export function kindOf(json: Json): JsonKind {
  if (json === null) return "null";
  if (typeof json === "string") return "string";
  if (typeof json === "boolean") return "boolean";
  if (json instanceof JsonNumber) return "number";
  return Array.isArray(json) ? "array" : "object";
}

/** A value as an error message shows it. */
export function describe(json: Json | undefined): string {
  if (json === undefined) return "nothing";
  if (json instanceof JsonNumber) return excerpt(json.text);
  if (typeof json === "string") return JSON.stringify(excerpt(json));
  return json !== null && typeof json === "object" ? `an ${kindOf(json)}` : String(json);
}

export function parseJson(text: string, budget: Budget, options?: { readonly allowsComments: boolean }): Json {
  budget.spendOnText(text.length);
  return new JsonParser(text, budget, options?.allowsComments ?? false).document();
}

export interface JsonStyle {
  readonly sortsKeys?: boolean;
  readonly number?: (number: JsonNumber) => string;
  readonly string?: (text: string) => string;
}

export function printJson(json: Json, budget: Budget, style: JsonStyle = {}, depth = 0): string {
  if (typeof json === "string") {
    budget.spendOnText(json.length);
    return style.string?.(json) ?? JSON.stringify(json);
  }
  if (json === null || typeof json === "boolean") return String(json);
  if (json instanceof JsonNumber) return style.number?.(json) ?? json.text;
  budget.spend(1, depth + 1);
  let text = "";
  let comma = "";
  if (Array.isArray(json)) {
    for (const item of json) {
      text += comma + printJson(item, budget, style, depth + 1);
      comma = ",";
    }
    return `[${text}]`;
  }
  for (const key of style.sortsKeys === true ? [...json.keys()].sort() : json.keys()) {
    text += `${comma}${printJson(key, budget, style)}:${printJson(json.get(key)!, budget, style, depth + 1)}`;
    comma = ",";
  }
  return `{${text}}`;
}

const NUMBER = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y;
const LITERALS = [
  ["null", null],
  ["true", true],
  ["false", false],
] as const;
const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const SLASH = 0x2f;

class JsonParser {
  readonly #text: string;
  readonly #budget: Budget;
  readonly #allowsComments: boolean;
  #at = 0;

  constructor(text: string, budget: Budget, allowsComments: boolean) {
    this.#text = text;
    this.#budget = budget;
    this.#allowsComments = allowsComments;
  }

  document(): Json {
    const json = this.#value(0);
    if (this.#peek() !== undefined) this.#expected("the end of the text");
    return json;
  }

  #value(depth: number): Json {
    this.#budget.spend(1);
    const first = this.#peek();
    if (first === '"') return this.#string();
    if (first === "{") return this.#object(depth + 1);
    if (first === "[") return this.#array(depth + 1);
    NUMBER.lastIndex = this.#at;
    if (NUMBER.test(this.#text)) {
      const text = this.#text.slice(this.#at, NUMBER.lastIndex);
      if (text.length > DIGITS_MAX) this.#expected(`a number within the limit of ${DIGITS_MAX} digits`);
      this.#at += text.length;
      return new JsonNumber(text);
    }
    for (const [word, value] of LITERALS) {
      if (!this.#text.startsWith(word, this.#at)) continue;
      this.#at += word.length;
      return value;
    }
    return this.#expected("a value");
  }

  #object(depth: number): JsonObject {
    this.#budget.spend(1, depth);
    const object: JsonObject = new Map();
    this.#at++;
    if (this.#take("}")) return object;
    do {
      if (this.#peek() !== '"') this.#expected("a key in double quotes");
      const key = this.#string();
      if (!this.#take(":")) this.#expected("':'");
      object.set(key, this.#value(depth));
    } while (this.#take(","));
    return this.#take("}") ? object : this.#expected("',' or '}'");
  }

  #array(depth: number): Json[] {
    this.#budget.spend(1, depth);
    const array: Json[] = [];
    this.#at++;
    if (this.#take("]")) return array;
    do array.push(this.#value(depth));
    while (this.#take(","));
    return this.#take("]") ? array : this.#expected("',' or ']'");
  }

  #string(): string {
    const text = this.#text;
    const start = this.#at;
    let end = start + 1;
    let hasEscapes = false;
    for (let code = text.charCodeAt(end); code !== QUOTE; code = text.charCodeAt(++end)) {
      if (code === BACKSLASH) {
        hasEscapes = true;
        end++;
      } else if (!(code >= 0x20)) {
        this.#at = Math.min(end, text.length);
        this.#expected("the closing quote");
      }
    }
    try {
      const value = hasEscapes ? (JSON.parse(text.slice(start, end + 1)) as string) : text.slice(start + 1, end);
      this.#at = end + 1;
      return value;
    } catch {
      return this.#expected("a string with valid escapes");
    }
  }

  #take(character: string): boolean {
    if (this.#peek() !== character) return false;
    this.#at++;
    return true;
  }

  #peek(): string | undefined {
    for (;;) {
      const code = this.#text.charCodeAt(this.#at);
      if (code === 0x20 || code === 0x0a || code === 0x0d || code === 0x09) this.#at++;
      else if (code === SLASH && this.#allowsComments) this.#skipComment();
      else return this.#text[this.#at];
    }
  }

  #skipComment(): void {
    const second = this.#text[this.#at + 1];
    if (second !== "/" && second !== "*") this.#expected("a comment");
    const closing = second === "/" ? "\n" : "*/";
    const end = this.#text.indexOf(closing, this.#at + 2);
    if (end < 0 && second === "*") this.#expected("a comment that ends");
    this.#at = end < 0 ? this.#text.length : end + closing.length;
  }

  #expected(what: string): never {
    const found = this.#at < this.#text.length ? JSON.stringify(this.#text[this.#at]) : "the end of the text";
    return this.#budget.fail(`invalid JSON at ${positionIn(this.#text, this.#at)}: expected ${what}, found ${found}`);
  }
}

export function positionIn(text: string, offset: number): string {
  let line = 1;
  let lineStart = 0;
  for (let at = text.indexOf("\n"); at >= 0 && at < offset; at = text.indexOf("\n", at + 1)) {
    line++;
    lineStart = at + 1;
  }
  return `line ${line}, column ${offset - lineStart + 1}`;
}
