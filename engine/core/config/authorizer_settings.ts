import type { BrokerConfig } from "./broker_config.ts";
import { superUsersOf } from "./broker_config_authorizer.ts";

export interface AuthorizerSettings {
  /** Principals that bypass ACLs, as `Type:name`. */
  readonly superUsers: ReadonlySet<string>;
  /** Whether everyone may access a resource that has no ACL. */
  readonly isAllowedWithoutAcl: boolean;
}

/** Returns null if no authorizer is configured, in which case every request is allowed. */
export function authorizerSettings(config: BrokerConfig): AuthorizerSettings | null {
  const isSet = [config.text("authorizer.class.name"), config.text("authorizer")].some((name) => name !== "");
  if (!isSet) return null;
  return {
    superUsers: superUsersOf(config.text("super.users")!),
    isAllowedWithoutAcl: config.flag("allow.everyone.if.no.acl.found"),
  };
}
