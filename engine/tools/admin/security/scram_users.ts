import { printable } from "../../../core/base/printable.ts";
import type { Cluster } from "../../../cluster/client/cluster.ts";
import { refuseError } from "../../../cluster/client/coordinators.ts";
import { SCRAM_NUMBERS } from "../../../io/crypto/scram_keys.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { UsageError } from "../../../core/model/errors.ts";
import {
  describeUserScramCredentialsRequest,
  describeUserScramCredentialsResponse,
} from "../../../core/wire/api/50_describe_user_scram_credentials.ts";
import {
  alterUserScramCredentialsRequest,
  alterUserScramCredentialsResponse,
} from "../../../core/wire/api/51_alter_user_scram_credentials.ts";
import type { Terminal } from "../../shell/command.ts";
import type { ConfigChanges } from "../configs/config_changes.ts";
import type { Entity } from "../configs/config_entities.ts";
import { isScram, scramCredential } from "../../shell/scram_text.ts";

/** Applies a user's credential changes (`SCRAM-SHA-256=[password=SECRET]`), and returns the remaining changes. */
export async function alterLogins(
  cluster: Cluster,
  entities: readonly Entity[],
  { remove, set }: ConfigChanges,
  say: (text: string) => void,
): Promise<ConfigChanges> {
  const others = {
    set: new Map([...set].filter(([key]) => !isScram(key))),
    remove: remove.filter((key) => !isScram(key)),
  };
  if (others.set.size === set.size && others.remove.length === remove.length) return others;
  const [user, more] = entities;
  if (user?.type !== "users" || typeof user.name !== "string" || more !== undefined) {
    throw new UsageError("a password belongs to one user: name the user with --user, and nothing else");
  }
  const { name } = user;
  const upserted = [...set]
    .filter(([key]) => isScram(key))
    .map(([mechanism, text]) => scramCredential("add-config", mechanism, text, name));
  const deleted = remove.filter(isScram).map((key) => ({ name, mechanism: SCRAM_NUMBERS.get(key)! }));
  // A request may alter each user only once.
  for (const change of [...deleted, ...upserted]) {
    const isDeletion = !("salt" in change);
    const { results } = await cluster.any(
      { request: alterUserScramCredentialsRequest, response: alterUserScramCredentialsResponse },
      isDeletion ? { deletions: [change], upsertions: [] } : { deletions: [], upsertions: [change] },
    );
    refuseError(results[0]!.errorCode, `user ${name}`, results[0]!.errorMessage);
  }
  say(`Completed updating the passwords of user ${printable(name)}.\n`);
  return others;
}

/** Prints the SCRAM mechanisms for which each user has a credential. */
export async function describeLogins(cluster: Cluster, entities: readonly Entity[], terminal: Terminal): Promise<void> {
  const [user, more] = entities;
  if (user?.type !== "users" || user.name === null || more !== undefined) return;
  const response = await cluster.any(
    { request: describeUserScramCredentialsRequest, response: describeUserScramCredentialsResponse },
    { users: user.name === undefined ? null : [{ name: user.name }] },
  );
  refuseError(response.errorCode, "passwords", response.errorMessage);
  const names = new Map([...SCRAM_NUMBERS].map(([name, number]) => [number, name]));
  const users = [...response.results].sort((one, other) => (one.user < other.user ? -1 : 1));
  for (const { credentialInfos, errorCode, errorMessage, user: name } of users) {
    if (errorCode === ErrorCode.RESOURCE_NOT_FOUND) continue; // the user may have only quotas
    refuseError(errorCode, `user ${name}`, errorMessage);
    const each = credentialInfos.map((info) => `${names.get(info.mechanism)}=iterations=${info.iterations}`);
    const principal = `user-principal '${printable(name)}'`;
    terminal.out(`SCRAM credential configs for ${principal} are ${each.join(", ")}\n`);
  }
}
