/** Detects security settings that are valid but do not have their apparent effect. */
import { didYouMean } from "../base/spelling.ts";
import { isSecurityConfig, listenerSettingOf } from "./broker_config_security.ts";
import { findServedConfig, knownBrokerConfigs } from "./broker_config_table.ts";
import { protocolOf } from "./listener.ts";
import type { ListenerSettings } from "./listener.ts";
import { usesSasl, isEncrypted } from "./listener_security.ts";
import { effectiveSecurity } from "./stored_security.ts";
import { tlsDeviations } from "./tls_settings.ts";

export interface SecurityConfig {
  readonly listeners: ListenerSettings;
  effectiveText(name: string): string | null;
}

const LISTENER_PREFIX = /^listener\.name\.([^.]+)\./;
/** Java-specific settings that could restrict access in Kafka. */
const JAVA_ONLY =
  /^(security\.providers|ssl\.trustmanager\.algorithm|(sasl\.login|principal\.builder|ssl\.engine\.factory)\.class)$/;
/** Settings that show that the operator intends to secure a listener. */
const PROTECTING = /^(ssl\.(keystore\.(location|key)|client\.auth)|sasl\.(enabled\.mechanisms|jaas\.config))$/;

/** Yields one warning per finding among the configured `names`. Warnings never contain secret values. */
export function* ineffectiveSecurity(config: SecurityConfig, names: readonly string[]): Generator<string> {
  const { security } = config.listeners;
  for (const name of names) {
    const reason = name.startsWith("listener.name.") ? listenerSettingReason(config, name) : null;
    if (reason !== null) yield `${name} has no effect: ${reason}`;
    if (JAVA_ONLY.test(name) && config.effectiveText(name) !== knownBrokerConfigs().get(name)!.fallback) {
      yield `${name} has no effect: Java classes cannot be loaded`;
    }
  }
  const protecting = names.filter((name) => PROTECTING.test(name) && config.effectiveText(name) !== "none");
  const protocols = listenerNames(config).map((name) => protocolFor(config, name));
  for (const name of protecting) {
    const [isUsed, kinds] = name.startsWith("ssl.")
      ? [protocols.some(isEncrypted), "SSL or SASL_SSL"]
      : [protocols.some(usesSasl), "SASL_SSL or SASL_PLAINTEXT"];
    if (!isUsed) yield `${name} has no effect: no listener has the protocol ${kinds}`;
  }
  for (const [listener, started] of security) {
    const { protocol, tls } = effectiveSecurity(listener, started, config);
    if (tls === null) continue;
    const prefix = `listener.name.${listener.toLowerCase()}.`;
    const own = (name: string) => config.effectiveText(prefix + name) ?? config.effectiveText(name);
    for (const text of tlsDeviations(own, tls.settings)) yield `listener ${listener}: ${text}`;
    if (protocol === "SASL_SSL" && own("ssl.client.auth") !== tls.clientAuth) {
      const advice = `to ask for certificates there, set ${prefix}ssl.client.auth`;
      yield `ssl.client.auth has no effect on the SASL_SSL listener ${listener}: ${advice}`;
    }
  }
}

/** Returns "; did you mean ...?" for an unknown per-listener setting, or an empty string. */
export function listenerSettingHint(name: string): string {
  const setting = listenerSettingOf(name);
  if (setting === null || knownBrokerConfigs().has(setting)) return "";
  return didYouMean(setting, knownBrokerConfigs().keys(), name.slice(0, -setting.length));
}

function listenerSettingReason(config: SecurityConfig, name: string): string | null {
  const [prefix, listener] = LISTENER_PREFIX.exec(name) ?? [];
  const setting = listenerSettingOf(name);
  if (listener === undefined || setting === null) return "write listener.name.NAME.CONFIG";
  const known = listenerNames(config).map((one) => one.toLowerCase());
  if (!known.includes(listener)) {
    return `there is no listener "${listener}", in small letters${didYouMean(listener, known)}`;
  }
  if (!knownBrokerConfigs().has(setting)) return `there is no such setting${listenerSettingHint(name)}`;
  if (findServedConfig(name) !== undefined) return null;
  if (!isSecurityConfig(name)) {
    const isOfSecurity = /^(authorizer|super\.users|allow\.everyone)/.test(setting);
    const isBrokerWide = findServedConfig(setting) !== undefined;
    return isOfSecurity || isBrokerWide || JAVA_ONLY.test(setting) ? "it cannot be set for one listener" : null;
  }
  const protocol = protocolFor(config, listener.toUpperCase());
  const isUnused = setting.startsWith("ssl.") ? !isEncrypted(protocol) : !usesSasl(protocol);
  if (isUnused && PROTECTING.test(setting)) return `the listener's protocol is ${protocol}`;
  const hasMechanism = name.length > prefix!.length + setting.length;
  if (setting === "sasl.jaas.config" && !hasMechanism) return `write ${prefix}MECHANISM.${setting}`;
  const isOfListener = setting.startsWith("ssl.") || setting === "sasl.enabled.mechanisms";
  return hasMechanism && isOfListener ? `write ${prefix}${setting}` : null;
}

/** Includes the controller listeners, because a broker uses their settings to connect to controllers. */
function listenerNames(config: SecurityConfig): string[] {
  const ofControllers = (config.effectiveText("controller.listener.names") ?? "").split(",");
  const names = [...config.listeners.listeners.map(({ name }) => name), ...ofControllers];
  return names.map((name) => name.trim().toUpperCase()).filter((name) => name !== "");
}

function protocolFor(config: SecurityConfig, listener: string) {
  return protocolOf(listener, config.effectiveText("listener.security.protocol.map") ?? "") ?? "PLAINTEXT";
}
