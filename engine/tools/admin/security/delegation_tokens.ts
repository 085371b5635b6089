import { named, principalText } from "../../../server/kafka/token_responses.ts";
import type { NamedPrincipal } from "../../../server/kafka/token_responses.ts";
import type { Cluster } from "../../../cluster/client/cluster.ts";
import { findErrorMessage } from "../../../cluster/client/error_message.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError, UsageError } from "../../../core/model/errors.ts";
import { parsePrincipal } from "../../../core/model/principal.ts";
import {
  createDelegationTokenRequest,
  createDelegationTokenResponse,
} from "../../../core/wire/api/38_create_delegation_token.ts";
import {
  renewDelegationTokenRequest,
  renewDelegationTokenResponse,
} from "../../../core/wire/api/39_renew_delegation_token.ts";
import {
  expireDelegationTokenRequest,
  expireDelegationTokenResponse,
} from "../../../core/wire/api/40_expire_delegation_token.ts";
import {
  describeDelegationTokenRequest,
  describeDelegationTokenResponse,
} from "../../../core/wire/api/41_describe_delegation_token.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import type { Command, Flags, Terminal } from "../../shell/command.ts";
import { CONNECTION_FLAGS, withCluster } from "../../shell/connection_flags.ts";
import { tableText } from "../../shell/table.ts";
import { paddedTable } from "../../shell/kafka_style.ts";

/** `millrace delegation-tokens`: kafka-delegation-tokens. */
export const delegationTokensCommand: Command = {
  name: "delegation-tokens",
  summary: "Create, renew, expire and describe delegation tokens.",
  positionals: "",
  flags: {
    ...CONNECTION_FLAGS,
    create: { kind: "switch", help: "create a token" },
    renew: { kind: "switch", help: "renew the token given by --hmac" },
    expire: { kind: "switch", help: "expire the token given by --hmac" },
    describe: { kind: "switch", help: "list the tokens visible to this user" },
    "owner-principal": {
      kind: "list",
      value: "User:NAME",
      help: "--create: the owner (default: the caller); --describe: filter by owner",
    },
    "renewer-principal": {
      kind: "list",
      value: "User:NAME",
      help: "--create: another principal allowed to renew the token",
    },
    "max-life-time-period": { kind: "number", value: "MS", help: "--create: maximum lifetime, including renewals" },
    "renew-time-period": { kind: "number", value: "MS", help: "--renew: new validity period, from now" },
    "expiry-time-period": { kind: "number", value: "MS", help: "--expire: time until expiry (default -1: now)" },
    hmac: { kind: "text", value: "BASE64", help: "HMAC of the token" },
    json: { kind: "switch", help: "print JSON, with times in milliseconds" },
  },
  notes: `
With no period, or -1, --create and --renew use the broker's maximum. Times are in UTC. Clients authenticate
with SCRAM, setting username="TOKENID" password="HMAC" tokenauth="true" in sasl.jaas.config.`,
  run,
};

type Token = ValueOf<typeof describeDelegationTokenResponse>["tokens"][number];

interface Output {
  readonly text: string;
  readonly json: unknown;
}

/** An action parses its flags first, so that usage errors are reported without a broker. */
type Action = (flags: Flags) => (cluster: Cluster) => Promise<Output>;

const CREATE = { request: createDelegationTokenRequest, response: createDelegationTokenResponse };
const RENEW = { request: renewDelegationTokenRequest, response: renewDelegationTokenResponse };
const EXPIRE = { request: expireDelegationTokenRequest, response: expireDelegationTokenResponse };
const DESCRIBE = { request: describeDelegationTokenRequest, response: describeDelegationTokenResponse };
const NO_PERIOD = -1;

const ACTIONS: Readonly<Record<string, Action>> = {
  create(flags) {
    const [owner, ...others] = principals(flags, "owner-principal");
    if (others.length > 0) throw new UsageError("--owner-principal: a token has one owner; give it once");
    const request = {
      ownerPrincipalType: owner?.principalType ?? "",
      ownerPrincipalName: owner?.principalName ?? "",
      renewers: principals(flags, "renewer-principal"),
      maxLifetimeMs: period(flags, "max-life-time-period"),
    };
    return async (cluster) => {
      const made = granted(await cluster.any(CREATE, request));
      const token = shown({
        ...made,
        renewers: request.renewers,
        issueTimestamp: made.issueTimestampMs,
        expiryTimestamp: made.expiryTimestampMs,
        maxTimestamp: made.maxTimestampMs,
      });
      const text = `Created delegation token with tokenId : ${token.tokenId}\n\n${table([token], flags)}`;
      return { text, json: token };
    };
  },
  renew(flags) {
    const request = { hmac: hmacOf(flags), renewPeriodMs: period(flags, "renew-time-period") };
    return async (cluster) => changed("renew", granted(await cluster.any(RENEW, request)).expiryTimestampMs);
  },
  expire(flags) {
    const request = { hmac: hmacOf(flags), expiryTimePeriodMs: period(flags, "expiry-time-period") };
    return async (cluster) => changed("expire", granted(await cluster.any(EXPIRE, request)).expiryTimestampMs);
  },
  describe(flags) {
    const owners = flags.has("owner-principal") ? principals(flags, "owner-principal") : null;
    return async (cluster) => {
      const tokens = granted(await cluster.any(DESCRIBE, { owners })).tokens.map(shown);
      tokens.sort((one, other) => one.issueTimestamp - other.issueTimestamp);
      const gap = flags.script === null ? "\n\n" : "\n";
      return { text: `Total number of tokens : ${tokens.length}${gap}${table(tokens, flags)}`, json: tokens };
    };
  },
};

async function run(flags: Flags, _positionals: readonly string[], terminal: Terminal): Promise<number> {
  const [chosen, ...others] = Object.keys(ACTIONS).filter((name) => flags.switch(name));
  if (chosen === undefined || others.length > 0) {
    throw new UsageError("give one of --create, --renew, --expire and --describe");
  }
  const action = ACTIONS[chosen]!(flags);
  if (flags.script !== null) terminal.out(announcement(chosen, flags));
  const { json, text } = await withCluster(flags, action);
  terminal.out(flags.switch("json") ? `${JSON.stringify(json)}\n` : text);
  return 0;
}

function principals(flags: Flags, flag: string): NamedPrincipal[] {
  return flags.list(flag).map((text) => {
    if (!/^[^:]+:./.test(text.trim())) throw new UsageError(`--${flag} ${text}: write it as User:NAME`);
    return named(parsePrincipal(text.trim()));
  });
}

function period(flags: Flags, flag: string): number {
  return flags.number(flag, NO_PERIOD) ?? NO_PERIOD;
}

function hmacOf(flags: Flags): Uint8Array {
  return Buffer.from(flags.required("hmac", "name the token as --describe shows it"), "base64");
}

const REFUSALS: ReadonlyMap<number, string> = new Map([
  [ErrorCode.DELEGATION_TOKEN_AUTH_DISABLED, "tokens are off: set delegation.token.secret.key on every node"],
  [ErrorCode.DELEGATION_TOKEN_NOT_FOUND, "no token has this HMAC: --describe shows those that exist"],
  [ErrorCode.DELEGATION_TOKEN_OWNER_MISMATCH, "only the token's owner and its renewers may change it"],
  [ErrorCode.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED, "authenticate with --command-config, not with a token"],
  [ErrorCode.DELEGATION_TOKEN_AUTHORIZATION_FAILED, "this user needs CreateTokens permission on that owner"],
  [ErrorCode.DELEGATION_TOKEN_EXPIRED, "the token has expired: create another with --create"],
  [ErrorCode.INVALID_PRINCIPAL_TYPE, "renewers are users: write User:NAME"],
]);

function granted<Response extends { readonly errorCode: number }>(response: Response): Response {
  const code = response.errorCode as ErrorCode;
  if (code === ErrorCode.NONE) return response;
  throw new KafkaError(code, REFUSALS.get(code) ?? findErrorMessage(code));
}

function shown(token: Token) {
  const { expiryTimestamp, issueTimestamp, maxTimestamp, tokenId } = token;
  return {
    tokenId,
    hmac: Buffer.from(token.hmac).toString("base64"),
    owner: principalText(token),
    requester: `${token.tokenRequesterPrincipalType}:${token.tokenRequesterPrincipalName}`,
    renewers: token.renewers.map(principalText),
    issueTimestamp,
    expiryTimestamp,
    maxTimestamp,
  };
}

function table(tokens: readonly ReturnType<typeof shown>[], flags: Flags): string {
  const header = ["TOKENID", "HMAC", "OWNER", "REQUESTER", "RENEWERS", "ISSUEDATE", "EXPIRYDATE", "MAXDATE"];
  const rows = tokens.map((token) => [
    token.tokenId,
    token.hmac,
    token.owner,
    token.requester,
    `[${token.renewers.join(", ")}]`,
    ...[token.issueTimestamp, token.expiryTimestamp, token.maxTimestamp].map(minuteOf),
  ]);
  if (flags.script === null) return tableText(header, rows);
  return [header, ...rows].map((row) => paddedTable([15, 30, 15, 15, 25, 15, 15, 15], [row])).join("\n");
}

/** The line that kafka-delegation-tokens prints first. */
function announcement(action: string, flags: Flags): string {
  const list = (flag: string): string => `[${flags.list(flag).join(", ")}]`;
  const start = `Calling ${action} token operation`;
  if (action === "describe") {
    return `${start} for ${flags.has("owner-principal") ? `owners: ${list("owner-principal")}` : "current user."}\n`;
  }
  const subject = action === "create" ? `renewers :${list("renewer-principal")}` : `hmac :${flags.text("hmac")}`;
  const name = action === "create" ? "max-life-time-period" : `${action}-time-period`;
  return `${start} with ${subject} , ${name} :${period(flags, name.replace("expire", "expiry"))}\n`;
}

function changed(action: string, expiryTimestamp: number): Output {
  const text = `Completed ${action} operation. New expiry date : ${minuteOf(expiryTimestamp)}\n`;
  return { text, json: { expiryTimestamp } };
}

function minuteOf(ms: number): string {
  const date = new Date(ms);
  return Number.isNaN(date.getTime()) ? "never" : date.toISOString().replace(/:[^:]*$/, "");
}
