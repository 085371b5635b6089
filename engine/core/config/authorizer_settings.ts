import type { BrokerConfig } from "./broker_config.ts";
import { superUsersOf } from "./broker_config_authorizer.ts";

export interface AuthorizerSettings {
  /** Who may do everything, as `Type:name`. */
  readonly superUsers: ReadonlySet<string>;
  /** What no ACL is about is open to everybody. */
  readonly isAllowedWithoutAcl: boolean;
}

/** Null: there is no authorizer, and everybody may do everything. */
export function authorizerSettings(config: BrokerConfig): AuthorizerSettings | null {
  const isSet = [config.text("authorizer.class.name"), config.text("authorizer")].some(
    (name) => name !== "",
  );
  if (!isSet) return null;
  return {
    superUsers: superUsersOf(config.text("super.users")!),
    isAllowedWithoutAcl: config.flag("allow.everyone.if.no.acl.found"),
  };
}
