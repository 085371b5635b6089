/** Reads the variable assignments of a shell script such as java.env, without running it. */
import type { Variables } from "../../core/config/jvm_options.ts";
import { UsageError } from "../../core/model/errors.ts";
import type { HostEnvironment } from "./host_environment.ts";

/** In a value, stands for text that only a shell could produce, such as the output of a command. */
export const COMPUTED = "\ue000";
/** Ends each word of a value that depends on a condition. */
export const CONDITIONAL = "\ue001";

const COMMAND = /\$\((?:[^()]|\([^()]*\))*\)|`[^`]*`/.source;
const EXPANSION = String.raw`${COMMAND}|\$\{[^}]*\}|\$\w+`;
const QUOTED = String.raw`'[^']*'|"(?:\\.|${COMMAND}|[^"\\])*"`;
const TOKEN = new RegExp(String.raw`#[^\n]*|\\\n|&&|\|\||[;\n()]|(?:${QUOTED}|${EXPANSION}|\\.|[^\s;&|()])+`, "gs");
const WORD_PART = new RegExp(String.raw`${QUOTED}|${EXPANSION}|\\.`, "gs");
const QUOTED_PART = new RegExp(String.raw`${EXPANSION}|\\[$"\\\n\x60]`, "gs");
const INCLUDE_DEPTH_MAX = 8;

interface Statement {
  readonly words: readonly string[];
  readonly isConditional: boolean;
}

/** The variables after the script at `path`, if there is one. Throws UsageError. */
export function sourceScript(path: string, before: Variables, host: HostEnvironment, depth = 0): Variables {
  if (!host.exists(path)) return before;
  const text = host.readText(path);
  if (text === null) throw new UsageError(`${path} cannot be read: make it readable, or remove it`);
  let variables = before;
  for (const { isConditional, words } of statementsOf(text)) {
    let after: Variables;
    if (/^(\.|source|eval)$/.test(words[0]!)) {
      const included = words[0] === "eval" ? COMPUTED : expand(words[1] ?? "", variables);
      if (included.includes(COMPUTED) || included.includes(CONDITIONAL) || depth === INCLUDE_DEPTH_MAX) {
        throw new UsageError(`${path}: \`${words[0]}\` needs a shell: replace it with plain assignments`);
      }
      after = sourceScript(included, variables, host, depth + 1);
    } else after = assign(words, variables);
    variables = isConditional ? mergeBranches(variables, after) : after;
  }
  return variables;
}

function* statementsOf(text: string): Generator<Statement> {
  let words: string[] = [];
  let depth = 0;
  let isChained = false;
  for (const [token] of `${text.replaceAll("\r\n", "\n")}\n`.matchAll(TOKEN)) {
    if (token.startsWith("#") || token === "\\\n") continue;
    if (/^([;\n(){]|&&|\|\|)$/.test(token)) {
      if (words.length > 0) yield { words, isConditional: depth > 0 || isChained };
      isChained = token.length === 2 || (isChained && words.length === 0);
      if (token === "{") depth++;
      words = [];
    } else if (words.length > 0) words.push(token);
    else if (/^(if|case|for|while|until)$/.test(token)) depth++;
    else if (/^(fi|esac|done|\})$/.test(token)) depth--;
    else if (!/^(then|else|elif|do)$/.test(token)) words.push(token);
  }
}

function assign(words: readonly string[], before: Variables): Variables {
  const variables = { ...before };
  if (!/^(\w+\+?=|(export|declare|typeset|readonly|unset|:)$)/.test(words[0]!)) return before;
  for (const word of words) {
    const [, name, plus, value] = /^(\w+)(\+?)=(.*)$/s.exec(word) ?? [];
    const defaulted = /^"?\$\{(\w+):?=/.exec(word)?.[1];
    if (words[0] === "unset") variables[word] = undefined;
    else if (defaulted !== undefined) variables[defaulted] = expand(word, variables);
    else if (name !== undefined) variables[name] = expand(plus ? `\${${name}}${value}` : value!, variables);
  }
  return variables;
}

/** Keeps the words of both outcomes, and marks those that only one of them has. */
function mergeBranches(skipped: Variables, taken: Variables): Variables {
  const merged = { ...skipped };
  for (const name of Object.keys(taken).filter((each) => taken[each] !== skipped[each])) {
    const one = new Set(skipped[name]?.match(/\S+/g));
    const other = new Set(taken[name]?.match(/\S+/g));
    const mark = (word: string): string => (one.has(word) && other.has(word) ? word : word + CONDITIONAL);
    merged[name] = Array.from(one.union(other), mark).join(" ");
  }
  return merged;
}

function expand(text: string, variables: Variables, parts: RegExp = WORD_PART): string {
  return text.replaceAll(parts, (part) => {
    if (part.startsWith("'")) return part.slice(1, -1);
    if (part.startsWith('"')) return expand(part.slice(1, -1), variables, QUOTED_PART);
    if (part.startsWith("\\")) return part === "\\\n" ? "" : part.slice(1);
    const [, name, colon, fallback = ""] = /^\$\{?([A-Za-z_]\w*)(?:(:?)[-=]([^{}]*))?\}?$/.exec(part) ?? [];
    if (name === undefined) return COMPUTED;
    const value = variables[name];
    return value === undefined || (colon && value === "") ? expand(fallback, variables) : value;
  });
}
