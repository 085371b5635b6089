import { translateJavaRegex } from "./java_regex.ts";

/** Maps a certificate's distinguished name to a user name, or to null if no rule matches. */
export type NameMapping = (distinguishedName: string) => string | null;

/** A piece of a replacement: literal text, or the number or name of a capture group. */
type Part = string | number | { readonly name: string };

interface Rule {
  readonly whole: RegExp;
  readonly anywhere: RegExp;
  readonly parts: readonly Part[];
  readonly changesCase: string;
}

/**
 * Parses the comma-separated `ssl.principal.mapping.rules`. The first rule that matches the whole name applies.
 *
 *   DEFAULT                         the name as it is
 *   RULE:pattern/replacement/[L|U]  $1 is the first group; L converts the result to lowercase, U to uppercase
 *
 * Returns an error message if the rules are invalid.
 */
export function parsePrincipalRules(text: string): NameMapping | string {
  const rules: (Rule | null)[] = [];
  for (let rest = text.trim(); rest !== "";) {
    const match = RULE.exec(rest);
    if (match === null) return `"${rest}" does not begin with DEFAULT or RULE:pattern/replacement/`;
    const [whole, pattern, replacement, changesCase] = match;
    if (pattern === undefined) rules.push(null);
    else {
      const rule = compile(pattern, replacement!, changesCase!);
      if (typeof rule === "string") return rule;
      rules.push(rule);
    }
    rest = rest.slice(whole.length);
  }
  if (rules.length === 0) return "it holds no rule: leave it out, or write DEFAULT";
  return (name) => apply(rules, name);
}

/** In the pattern and the replacement, a slash is escaped as `\/` and a comma needs no escape. */
const RULE = /^(?:DEFAULT|RULE:((?:\\.|[^\\/])*)\/((?:\\.|[^\\/])*)\/([LU]?))\s*(?:,\s*|$)/s;

/** Returns an error message if the rule is invalid. */
function compile(pattern: string, replacement: string, changesCase: string): Rule | string {
  const anywhere = translateJavaRegex(pattern);
  if (typeof anywhere === "string") return `"${pattern}": ${anywhere}`;
  const whole = new RegExp(`^(?:${anywhere.source})$`, "v");
  const empty = new RegExp(`${anywhere.source}|`, "v").exec("")!;
  const parts = replacementOf(replacement, empty.length - 1, Object.keys(empty.groups ?? {}));
  return typeof parts === "string" ? `"${replacement}": ${parts}` : { anywhere, whole, parts, changesCase };
}

/** Parses a replacement like Java's Matcher. As in Kafka, a nonexistent group number stays literal text. */
function replacementOf(text: string, groupCount: number, names: readonly string[]): Part[] | string {
  const parts: Part[] = [];
  for (const [whole, escaped, digits, name] of text.matchAll(/\\(.)|\$(\d+)|\$\{(\w*)\}|./gs)) {
    if (name !== undefined) {
      if (!names.includes(name)) return `the pattern has no group named ${name}`;
      parts.push({ name });
    } else if (digits !== undefined) {
      let length = digits.length;
      while (length > 0 && Number(digits.slice(0, length)) > groupCount) length--;
      if (length === 0 && groupCount === 0) return `the pattern has no group ${digits}`;
      parts.push(...(length === 0 ? [whole] : [Number(digits.slice(0, length)), digits.slice(length)]));
    } else if (whole === "$") return "write a group as $1 or ${name}, and a dollar sign as \\$";
    else parts.push(escaped ?? whole);
  }
  return parts;
}

function apply(rules: readonly (Rule | null)[], name: string): string | null {
  for (const rule of rules) {
    if (rule === null) return name;
    if (!rule.whole.test(name)) continue;
    const replaced = replaceAll(rule, name);
    if (rule.changesCase === "") return replaced;
    return rule.changesCase === "L" ? replaced.toLowerCase() : replaced.toUpperCase();
  }
  return null;
}

/** Kafka replaces every match, and an unanchored pattern may match more than once. */
function replaceAll({ anywhere, parts }: Rule, name: string): string {
  let result = "";
  let end = 0;
  for (const match of name.matchAll(anywhere)) {
    const textOf = (part: Part) =>
      typeof part === "string" ? part : typeof part === "number" ? match[part] : match.groups![part.name];
    result += name.slice(end, match.index) + parts.map(textOf).join("");
    end = match.index + match[0].length;
  }
  return result + name.slice(end);
}
