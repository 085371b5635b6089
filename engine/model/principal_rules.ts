/** From the name in a certificate to the name of a user; null: no rule is about it. */
export type NameMapping = (distinguishedName: string) => string | null;

interface Rule {
  readonly pattern: RegExp;
  readonly replacement: string;
  readonly changesCase: string;
}

/**
 * `ssl.principal.mapping.rules`: rules with commas between them. The first holds that fits the whole name.
 *
 *   DEFAULT                         the name as it is
 *   RULE:pattern/replacement/[L|U]  $1 is the first group; L writes it in small letters, U in capitals
 *
 * Returns a text that says what is wrong instead.
 */
export function parsePrincipalRules(text: string): NameMapping | string {
  const rules: (Rule | null)[] = [];
  for (let rest = text.trim(); rest !== ""; ) {
    const match = RULE.exec(rest);
    if (match === null) return `"${rest}" does not begin with DEFAULT or RULE:pattern/replacement/`;
    const [whole, pattern, replacement, changesCase] = match;
    if (pattern === undefined) rules.push(null);
    else {
      const compiled = compile(pattern);
      if (compiled === null) return `"${pattern}" is no regular expression`;
      rules.push({ pattern: compiled, replacement: replacement!, changesCase: changesCase! });
    }
    rest = rest.slice(whole.length);
  }
  if (rules.length === 0) return "it holds no rule: leave it out, or write DEFAULT";
  return (name) => apply(rules, name);
}

/** In both parts of a rule a slash is written as `\/`; a comma is nothing special there. */
const RULE = /^(?:DEFAULT|RULE:((?:\\.|[^\\/])*)\/((?:\\.|[^\\/])*)\/([LU]?))\s*(?:,\s*|$)/s;

function compile(pattern: string): RegExp | null {
  // Without "u" for expressions that escape more than it allows, as Java's may.
  for (const flags of ["su", "s"]) {
    try {
      // By itself first: "a)|(b" would close the group around it, and fit parts of names.
      return new RegExp(`^(?:${new RegExp(pattern, flags).source})$`, flags);
    } catch {
      continue;
    }
  }
  return null;
}

function apply(rules: readonly (Rule | null)[], name: string): string | null {
  for (const rule of rules) {
    if (rule === null) return name;
    const groups = rule.pattern.exec(name);
    if (groups === null) continue;
    const replaced = rule.replacement.replace(/\\(.)|\$(\d+)/gs, (whole, escaped?: string, group?: string) =>
      escaped ?? (Number(group) < groups.length ? groups[Number(group)] ?? "" : whole));
    if (rule.changesCase === "") return replaced;
    return rule.changesCase === "L" ? replaced.toLowerCase() : replaced.toUpperCase();
  }
  return null;
}
