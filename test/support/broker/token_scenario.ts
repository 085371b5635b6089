/** Tests the delegation token lifecycle against any broker: a single node, a cluster member or Apache Kafka. */
import { expect } from "bun:test";
import type { Client } from "../../../engine/cluster/client/client.ts";
import { Operation, PatternType, Permission, ResourceType } from "../../../engine/core/model/acl.ts";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import { createAclsRequest, createAclsResponse } from "../../../engine/core/wire/api/30_create_acls.ts";
import * as creation from "../../../engine/core/wire/api/38_create_delegation_token.ts";
import * as renewal from "../../../engine/core/wire/api/39_renew_delegation_token.ts";
import * as expiry from "../../../engine/core/wire/api/40_expire_delegation_token.ts";
import * as description from "../../../engine/core/wire/api/41_describe_delegation_token.ts";
import { eventually } from "../node/nodes.ts";
import { TRUST, connectAt, credentials } from "./secured.ts";

export const CREATE = {
  request: creation.createDelegationTokenRequest,
  response: creation.createDelegationTokenResponse,
};
export const RENEW = { request: renewal.renewDelegationTokenRequest, response: renewal.renewDelegationTokenResponse };
const EXPIRE = { request: expiry.expireDelegationTokenRequest, response: expiry.expireDelegationTokenResponse };
export const DESCRIBE = {
  request: description.describeDelegationTokenRequest,
  response: description.describeDelegationTokenResponse,
};
export const DAY_MS = 86_400_000;
export const OWN_TOKEN = { ownerPrincipalType: "", ownerPrincipalName: "", renewers: [], maxLifetimeMs: -1 };

/** The properties that every node needs, in addition to the USERS of secured.ts and SCRAM-SHA-512. */
export const WITH_TOKENS = {
  "delegation.token.secret.key": "the same on every node",
  "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
  "super.users": "User:node",
};

type Login = Readonly<Record<string, string>>;
export type Connect = (login: Login) => Promise<Client>;

export function overTls(port: number): Connect {
  return (login) => connectAt(port, { "security.protocol": "SASL_SSL", ...TRUST, ...login });
}

interface Token {
  readonly tokenId: string;
  readonly hmac: Uint8Array;
}

export function withToken({ hmac, tokenId }: Token, mechanism = "SCRAM-SHA-512"): Login {
  return credentials(mechanism, tokenId, Buffer.from(hmac).toString("base64"), true);
}

const user = (principalName: string) => ({ principalType: "User", principalName });

async function sees(client: Client, { tokenId }: Token, owners: readonly string[] | null = null): Promise<boolean> {
  const { tokens } = await client.call(DESCRIBE, { owners: owners?.map(user) ?? null });
  return tokens.some((token) => token.tokenId === tokenId);
}

async function allowBob(
  client: Client,
  operation: number,
  resourceType: number,
  resourceName: string,
): Promise<number> {
  const acl = {
    resourceType,
    resourceName,
    operation,
    resourcePatternType: PatternType.LITERAL,
    principal: "User:bob",
    host: "*",
    permissionType: Permission.ALLOW,
  };
  const { results } = await client.call(
    { request: createAclsRequest, response: createAclsResponse },
    { creations: [acl] },
  );
  return results[0]!.errorCode;
}

/** Requests tokens through `connect`, and authenticates with them through `elsewhere`. */
export async function tellTokenScenario(connect: Connect, elsewhere: Connect = connect): Promise<void> {
  const admin = await connect(credentials("PLAIN", "node", "n"));
  const alice = await connect(credentials("PLAIN", "alice", "wonder land"));
  const bob = await connect(credentials("PLAIN", "bob", 'b"ob'));
  const create = async (client: Client, wishes: object = {}) => {
    const made = await client.call(CREATE, { ...OWN_TOKEN, ...wishes });
    if (made.errorCode === ErrorCode.NONE) await eventually(() => sees(admin, made), Boolean);
    return { ...made, hmac: made.hmac.slice() };
  };
  // Kafka's controller may not find a token immediately after creating it.
  const isFound = ({ errorCode }: { readonly errorCode: number }) => errorCode !== ErrorCode.DELEGATION_TOKEN_NOT_FOUND;
  const renew = (client: Client, { hmac }: Token, renewPeriodMs = -1) =>
    eventually(() => client.call(RENEW, { hmac, renewPeriodMs }), isFound);
  const expire = (client: Client, { hmac }: Token, ms = -1) => client.call(EXPIRE, { hmac, expiryTimePeriodMs: ms });

  const own = await create(alice, { maxLifetimeMs: 30 * DAY_MS });
  expect(own).toMatchObject({
    errorCode: ErrorCode.NONE,
    ...user("alice"),
    tokenRequesterPrincipalName: "alice",
    expiryTimestampMs: own.issueTimestampMs + DAY_MS,
    maxTimestampMs: own.issueTimestampMs + 7 * DAY_MS,
  });
  const ofGroup = await create(alice, { renewers: [{ principalType: "Group", principalName: "g" }] });
  expect(ofGroup.errorCode).toBe(ErrorCode.INVALID_PRINCIPAL_TYPE);

  // A token has its owner's permissions, but cannot be used to obtain more tokens.
  const worker = await eventually(() => elsewhere(withToken(own)));
  const deputy = await create(admin).then((token) => eventually(() => elsewhere(withToken(token))));
  expect(await allowBob(worker, Operation.READ, ResourceType.TOPIC, "t")).toBe(ErrorCode.CLUSTER_AUTHORIZATION_FAILED);
  expect(await allowBob(deputy, Operation.READ, ResourceType.TOPIC, "t")).toBe(ErrorCode.NONE);
  const described = await worker.call(DESCRIBE, { owners: null });
  for (const { errorCode } of [described, await create(worker), await renew(worker, own), await expire(worker, own)]) {
    expect(errorCode).toBe(ErrorCode.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED);
  }
  await expect(elsewhere(withToken({ ...own, hmac: new Uint8Array(64) }))).rejects.toThrow("invalid credentials");
  const asPassword = credentials("SCRAM-SHA-512", own.tokenId, Buffer.from(own.hmac).toString("base64"));
  await expect(elsewhere(asPassword)).rejects.toThrow("invalid credentials");

  // Other users need an ACL to see the token, and not even a super user can change it.
  const seen = [
    sees(alice, own),
    sees(alice, own, ["alice"]),
    sees(alice, own, ["bob"]),
    sees(alice, own, []),
    sees(bob, own),
  ];
  expect(await Promise.all(seen)).toEqual([true, true, false, false, false]);
  await allowBob(admin, Operation.DESCRIBE, ResourceType.DELEGATION_TOKEN, own.tokenId);
  await eventually(() => sees(bob, own), Boolean);
  expect((await renew(bob, own)).errorCode).toBe(ErrorCode.DELEGATION_TOKEN_OWNER_MISMATCH);
  expect((await expire(admin, own)).errorCode).toBe(ErrorCode.DELEGATION_TOKEN_OWNER_MISMATCH);

  const forOther = { ownerPrincipalType: "User", ownerPrincipalName: `other:${own.tokenId}` };
  const other = `User:${forOther.ownerPrincipalName}`;
  expect((await create(bob, forOther)).errorCode).toBe(ErrorCode.DELEGATION_TOKEN_AUTHORIZATION_FAILED);
  await allowBob(admin, Operation.CREATE_TOKENS, ResourceType.USER, other);
  const ordered = await eventually(
    () => create(bob, forOther),
    ({ errorCode }) => errorCode === ErrorCode.NONE,
  );
  expect(ordered).toMatchObject({ ...user(forOther.ownerPrincipalName), tokenRequesterPrincipalName: "bob" });
  expect((await renew(bob, ordered)).errorCode).toBe(ErrorCode.DELEGATION_TOKEN_OWNER_MISMATCH);
  const foreign = await create(admin, forOther);
  expect([await sees(bob, ordered), await sees(bob, foreign)]).toEqual([true, false]);
  await allowBob(admin, Operation.DESCRIBE_TOKENS, ResourceType.USER, other);
  await eventually(() => sees(bob, foreign), Boolean);

  // A renewer can move the expiry time, but never beyond the maximum lifetime.
  const short = await create(alice, { renewers: [user("bob")], maxLifetimeMs: DAY_MS / 2 });
  expect(await sees(bob, short, ["bob"])).toBe(true);
  expect((await renew(bob, short, DAY_MS / 4)).expiryTimestampMs).toBeWithin(
    short.issueTimestampMs,
    short.maxTimestampMs,
  );
  expect((await renew(bob, short)).expiryTimestampMs).toBe(short.maxTimestampMs);
  expect((await expire(bob, short, DAY_MS)).expiryTimestampMs).toBe(short.maxTimestampMs);
  const over = await create(alice, { maxLifetimeMs: 1 });
  await eventually(
    () => renew(alice, over),
    ({ errorCode }) => errorCode === ErrorCode.DELEGATION_TOKEN_EXPIRED,
  );
  expect((await expire(alice, over, DAY_MS)).errorCode).toBe(ErrorCode.DELEGATION_TOKEN_EXPIRED);
  expect((await expire(alice, over)).errorCode).toBe(ErrorCode.NONE);

  expect((await expire(alice, own)).expiryTimestampMs).toBeWithin(own.issueTimestampMs, own.expiryTimestampMs);
  await eventually(() => elsewhere(withToken(own)).then((client) => client.close(), String), Boolean);
  await eventually(
    () => expire(alice, own),
    (response) => !isFound(response),
  );
  for (const client of [admin, alice, bob, worker, deputy]) client.close();
}
