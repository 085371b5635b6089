import { define } from "./broker_config_definition.ts";
import type { ValueCheck } from "./config_definition.ts";

/** Kafka's class name for the built-in authorizer, and a short alias. */
const STANDARD = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
const SHORT = "acl";

const isKnown: ValueCheck = (value) =>
  ["", STANDARD, SHORT].includes(value as string)
    ? null
    : `there is one authorizer, which decides by ACLs: set ${SHORT} or ${STANDARD}`;

/** Parses a list such as `User:a;User:CN=b,O=c`. */
export function superUsersOf(text: string): ReadonlySet<string> {
  return new Set(
    text
      .split(";")
      .map((user) => user.trim())
      .filter((user) => user !== ""),
  );
}

const arePrincipals: ValueCheck = (value) => {
  const bad = [...superUsersOf(value as string)].find((user) => !/^[^:]+:./.test(user));
  if (bad === undefined) return null;
  return `${bad} is no principal: write Type:name, such as User:alice, and ";" between several`;
};

/** In Kafka these settings belong to the authorizer, so DescribeConfigs returns them only when they are set. */
const OF_AUTHORIZER = { internal: true } as const;

export const AUTHORIZER_CONFIGS = [
  define(
    "allow.everyone.if.no.acl.found",
    "boolean",
    "false",
    "With an authorizer: allow everyone to access a resource that has no ACL.",
    OF_AUTHORIZER,
  ),
  define("authorizer", "string", "", `An alias of authorizer.class.name; ${SHORT} enables ACLs.`, {
    ...OF_AUTHORIZER,
    check: isKnown,
  }),
  define("authorizer.class.name", "string", "", "The authorizer that enforces ACLs; empty: every request is allowed.", {
    check: isKnown,
  }),
  define("super.users", "string", "", "With an authorizer: principals that bypass ACLs, as User:name;User:name.", {
    ...OF_AUTHORIZER,
    check: arePrincipals,
  }),
] as const;
