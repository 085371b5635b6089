/** The configuration that a node gets when it enters a cluster. */
import { securityTowardsControllers } from "../cluster/client/peer_security.ts";
import { authorizerSettings } from "../core/config/authorizer_settings.ts";
import { parseBrokerConfig } from "../core/config/broker_config.ts";
import type { BrokerConfig } from "../core/config/broker_config.ts";
import { UsageError } from "../core/model/errors.ts";
import type { Properties } from "./member_state.ts";

/** Overrides properties without rereading the file, which may have changed. Throws UsageError. */
export function configWith(given: BrokerConfig, more: Properties): BrokerConfig {
  const own = new Map(Array.from(given.setNames, (name) => [name, given.effectiveText(name)!]));
  const { config, problems } = parseBrokerConfig(new Map([...own, ...given.pluginProperties]), more);
  if (config === null) throw new UsageError(problems.join("; "));
  return config;
}

/**
 * SCRAM's users and ACLs are in the metadata, which controllers read only after an election. If they needed
 * them to vote, the cluster would work until all its nodes are down at one time. Throws UsageError.
 */
export function checkControllerLogin(member: BrokerConfig): void {
  const { login } = securityTowardsControllers(member);
  if (login === undefined || !("user" in login) || member.listeners.controllers.length === 0) return;
  if (login.mechanism !== "PLAIN") {
    const advice = "set sasl.mechanism.inter.broker.protocol=PLAIN";
    throw new UsageError(`controllers cannot elect each other with ${login.mechanism}: ${advice}`);
  }
  if (authorizerSettings(member)?.superUsers.has(`User:${login.user}`) !== false) return;
  throw new UsageError(`controllers vote before ACLs count: add User:${login.user} to super.users`);
}
