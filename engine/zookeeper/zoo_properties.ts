/** Typed access to ZooKeeper's properties, and validation of those that were never read. */
import { UsageError } from "../core/model/errors.ts";

/** The text of a file, or null. */
export type ReadText = (path: string) => string | null;

export interface Findings {
  /** Names that are accepted and change nothing. */
  readonly withoutEffect: readonly string[];
  readonly unknown: readonly string[];
  /** Settings that do not do what they seem to, each with its remedy. */
  readonly warnings: readonly string[];
}

/** These settings tune features that Millrace lacks or manages automatically. */
const WITHOUT_EFFECT = new RegExp(
  `^(${[
    "initLimit",
    "connectToLearnerMasterLimit",
    "electionAlg",
    "electionPortBindRetry",
    "cnxTimeout",
    "admin\\..*",
    "audit\\..*",
    "autopurge\\..*",
    "metricsProvider\\..*",
    "snapCount",
    "snapSizeLimitInKb",
    "preAllocSize",
    "forceSync",
    "syncEnabled",
    "leaderServes",
    "globalOutstandingLimit",
    "serverCnxnFactory",
    "jaasLoginRenew",
    "tcpKeepAlive",
    "fips-mode",
    "standaloneEnabled",
    "localSessionsEnabled",
    "localSessionsUpgradingEnabled",
    "snapshot\\.trust\\.empty",
    "readonlymode\\.enabled",
    "clientPortListenBacklog",
    "ssl\\.(protocol|hostnameVerification|quorum\\..*)",
    "kerberos\\..*",
  ].join("|")})$`,
);

const OFF = /^(false|no|)$/i;

/** Ignoring these would weaken security or change behaviour. The advice must not lead to an open server either. */
const UNSUPPORTED: readonly (readonly [name: RegExp, advice: string, allowed?: RegExp])[] = [
  [/^(enforceQuota|skipACL|reconfigEnabled|observerMasterPort|oraclePath|(group|weight)\.\d+)$/, "remove it"],
  [/^sslQuorum$/, "inside `serve`, give the controller listener TLS instead"],
  [/^quorum\.auth\.(enable|serverRequire|learnerRequire)Sasl$/, "authenticate the servers with sslQuorum instead"],
  [/^portUnification$/, "remove it, and switch all servers to sslQuorum at once"],
  [/^client\.portUnification$/, "serve TLS on secureClientPort instead"],
  [/^ssl\.(quorum\.)?(crl|ocsp)$/, "remove it, and replace the authority of a revoked certificate"],
  [/^ssl\.(quorum\.)?context\.supplier\.class$/, "use a key store and a trust store instead"],
  [/^ssl\.authProvider$/, "use x509", /^(x509|)$/],
  [/^DigestAuthenticationProvider\.enabled$/, "remove it and any digest ACLs", /^true$/i],
  [/^DigestAuthenticationProvider\.digestAlg$/, "use SHA1, also in digest ACLs", /^(SHA-?1|)$/i],
  [/^(letAnySaslUserDoX|security\.auth_to_local)$/, "give the users' full names in ACLs instead"],
];

/** Ignoring these would leave a server unsecured or standalone, so wrong capitalization is an error. */
const ESSENTIAL = ["sslQuorum", "secureClientPort", "sessionRequireClientSASLAuth", "dynamicConfigFile", "dataLogDir"];

/** A system property has the name of its setting with `zookeeper.` in front. */
export function withoutPrefix(properties: Iterable<readonly [string, string]>): Map<string, string> {
  return new Map(Array.from(properties, ([name, value]) => [name.replace(/^zookeeper\./, ""), value.trim()]));
}

/** Tracks which properties were read, and collects problems. */
export class ZooProperties {
  readonly problems: string[] = [];
  readonly warnings: string[] = [];
  readonly readText: ReadText;
  readonly #values: ReadonlyMap<string, string>;
  readonly #unread: Set<string>;

  constructor(properties: ReadonlyMap<string, string>, readText: ReadText) {
    this.readText = readText;
    this.#values = withoutPrefix(properties);
    this.#unread = new Set(this.#values.keys());
  }

  refuse<Substitute>(problem: string, substitute: Substitute): Substitute {
    this.problems.push(problem);
    return substitute;
  }

  names(pattern: RegExp): string[] {
    return [...this.#values.keys()].filter((name) => pattern.test(name));
  }

  text(name: string): string | null {
    this.#unread.delete(name);
    return this.#values.get(name) || null;
  }

  flag(name: string, fallback = false): boolean {
    const text = this.text(name)?.toLowerCase() ?? String(fallback);
    return text === "true" || (text !== "false" && this.refuse(`${name}=${text}: give true or false`, false));
  }

  /** As in ZooKeeper, -1 asks for the default. */
  number(name: string, min: number, max = 2 ** 31 - 1): number | null {
    const text = this.text(name);
    if (text === null || text === "-1") return null;
    const value = Number(text);
    if (Number.isInteger(value) && value >= min && value <= max) return value;
    return this.refuse(`${name}=${text}: give a whole number from ${min} to ${max}`, min);
  }

  /** Throws UsageError. */
  finish(): Findings {
    const withoutEffect: string[] = [];
    const unknown: string[] = [];
    for (const name of this.#unread) {
      const [, advice, allowed = OFF] = UNSUPPORTED.find(([pattern]) => pattern.test(name)) ?? [];
      const meant = ESSENTIAL.find((each) => each !== name && each.toLowerCase() === name.toLowerCase());
      if (meant !== undefined) this.problems.push(`${name}: write ${meant}`);
      else if (advice === undefined) (WITHOUT_EFFECT.test(name) ? withoutEffect : unknown).push(name);
      else if (!allowed.test(this.#values.get(name)!)) this.problems.push(`${name} is not supported: ${advice}`);
    }
    if (this.problems.length > 0) throw new UsageError(this.problems.join("; "));
    return { withoutEffect, unknown, warnings: this.warnings };
  }
}
