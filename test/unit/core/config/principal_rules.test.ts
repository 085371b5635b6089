/** Mapping rules give the names that Kafka's SslPrincipalMapper gives, or are refused. */
import { expect, test } from "bun:test";
import { parsePrincipalRules } from "../../../../engine/core/config/principal_rules.ts";

const ALICE = "CN=alice,O=x";

/** The expected results come from Java. Null means that the rule does not apply. */
const CASES: readonly (readonly [rule: string, name: string, result: string | null])[] = [
  ["RULE:^CN=(?<user>[^,]+),.*$/${user}/", ALICE, "alice"],
  [String.raw`RULE:^CN=(\p{Alnum}+),.*$/$1/`, ALICE, "alice"],
  [String.raw`RULE:^CN=(\p{Alpha}+),.*$/$1/`, "CN=zoë,O=x", null],
  [String.raw`RULE:^CN=(\p{IsAlphabetic}+),.*$/$1/`, "CN=zoë,O=x", "zoë"],
  [String.raw`RULE:^CN=(\pL+)\P{L}.*$/$1/`, "CN=zoë,O=x", "zoë"],
  [String.raw`RULE:^CN=([^,]+),\QO=x\E$/$1/`, ALICE, "alice"],
  [String.raw`RULE:^CN=\Qa.\E(.*)$/$1/`, ALICE, null],
  [String.raw`RULE:\ACN=([^,]+),.*\z/$1/`, ALICE, "alice"],
  [String.raw`RULE:^CN=(\w+)\h(\w+)\Z/$2.$1/U`, "CN=a b", "B.A"],
  [String.raw`RULE:^CN=(\w+)\s(\w+)$/$1/`, "CN=a\u00a0b", null],
  ["RULE:(?i)^cn=([A-Z]+),o=X$/$1/", ALICE, "alice"],
  ["RULE:(?i)^CN=(k)$/$1/", "CN=\u212a", null],
  ["RULE:^CN=([a-d[i-l]e]+),.*$/$1/", ALICE, "alice"],
  [String.raw`RULE:^CN=([]\w.-]+)\,O\=x$/$1/`, "CN=a]-b,O=x", "a]-b"],
  [String.raw`RULE:^CN=(?!admin)(.)\1.*$/$1/`, "CN=aab", "a"],
  ["RULE:^CN=(.*)$/$1/", "CN=a\nb", null],
  ["RULE:(?s)^CN=(.*)$/$1/", "CN=a\nb", "a\nb"],
  [String.raw`RULE:^CN=(.*?),.*$/$11\$\/$2/`, ALICE, "alice1$/$2"],
  ["RULE:^CN=(a)?(b)$/$1$2/", "CN=b", "b"],
  // Kafka replaces every match, and finds an empty one at the end.
  ["RULE:(.*)/$1@x/", "CN=a", "CN=a@x@x"],
  ["RULE:CN=(.*?)/<$1>/", "CN=a", "<>a"],
];

test.each(CASES)("%s of %j is %j", (rule, name, result) => {
  const mapping = parsePrincipalRules(rule);
  expect(typeof mapping === "string" ? { refused: mapping } : mapping(name)).toEqual(result);
});

test.each([
  ["RULE:^CN=(.*)$/${user}/", "no group named user"],
  ["RULE:^CN=.*$/$1/", "no group 1"],
  ["RULE:^CN=(.*)$/$user/", "write a group as $1"],
  ["RULE:^CN=([a-z&&[^x]]+)$/$1/", "&& of classes is not supported"],
  ["RULE:^CN=(.*+)$/$1/", "possessive quantifier *+ is not supported"],
  [String.raw`RULE:^CN=(\p{InGreek}+)$/$1/`, String.raw`\p{InGreek} is not supported`],
  [String.raw`RULE:^CN=(.*)\R$/$1/`, String.raw`\R is not supported`],
  ["RULE:(?x)^CN= (.*)$/$1/", "(?x) is not supported"],
  ["RULE:^CN=([a-z$/$1/", "no regular expression"],
])("%s is refused", (rule, reason) => {
  expect(parsePrincipalRules(rule)).toContain(reason);
});
