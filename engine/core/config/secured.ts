import { authorizerSettings } from "./authorizer_settings.ts";
import type { BrokerConfig } from "./broker_config.ts";

/** Whether security is on: a listener has TLS or SASL, or there is an authorizer. */
export function isSecured(config: BrokerConfig): boolean {
  return config.listeners.security.size > 0 || authorizerSettings(config) !== null;
}
