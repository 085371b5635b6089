import { Operation, ResourceType, SUBJECT_ACL_PREFIX, includesOperation } from "../../core/model/acl.ts";
import type { Permissions } from "../../server/security/authorizer.ts";
import { ALTER_CLUSTER_CONFIGS } from "../../server/security/needs.ts";
import { RegistryCode, RegistryError } from "../state/errors.ts";

const OPERATIONS = {
  Describe: Operation.DESCRIBE,
  Write: Operation.WRITE,
  Delete: Operation.DELETE,
  AlterConfigs: Operation.ALTER_CONFIGS,
} as const;
type OperationName = keyof typeof OPERATIONS;

/**
 * What one user may do in the registry. A subject has its own ACLs and, if it is named TOPIC-key or TOPIC-value, those
 * of the topic as well. A denial in either wins.
 */
export class RegistryPermissions {
  readonly #permissions: Permissions | null;

  /** Null permissions allow everything. */
  constructor(permissions: Permissions | null) {
    this.#permissions = permissions;
  }

  may(operation: OperationName, subject: string): boolean {
    if (this.#permissions === null) return true;
    const topics = /^([\w.-]+)-(?:key|value)$/.exec(subject)?.slice(1) ?? [];
    const allowed = this.#permissions.operationsUnderNames(ResourceType.TOPIC, [
      SUBJECT_ACL_PREFIX + subject,
      ...topics,
    ]);
    return includesOperation(allowed, OPERATIONS[operation]);
  }

  require(operation: OperationName, subject: string): void {
    if (this.may(operation, subject)) return;
    this.deny(`${operation} on subject '${subject}': see \`millrace acls --subject\``);
  }

  /** Global settings and imports affect every subject. */
  requireAdministrator(): void {
    if (this.#permissions?.has(ALTER_CLUSTER_CONFIGS) === false) this.deny("AlterConfigs on the cluster");
  }

  deny(needed: string): never {
    throw new RegistryError(RegistryCode.FORBIDDEN, `User ${this.#permissions?.principal.name} is denied ${needed}`);
  }
}
