import type { BrokerConfig } from "../../core/config/broker_config.ts";
import { isSecurityConfig } from "../../core/config/broker_config_security.ts";
import { listenerSettingHint } from "../../core/config/ineffective_security.ts";
import { peerDemandsOf } from "../../core/config/peer_certificate.ts";
import { effectiveSecurity } from "../../core/config/stored_security.ts";
import type { PlanContext } from "./plans/plan.ts";

/** A null value deletes the config. */
type Changes = ReadonlyMap<string, string | null>;

/**
 * Why this node rejects these security changes, or null. `then` is the resulting configuration. Key stores and trust
 * stores are validated by loading them, and by what other nodes would make of them.
 */
export function securityChangesRefusal(
  { config, tryTls }: PlanContext,
  changes: Changes,
  then: BrokerConfig,
): string | null {
  for (const [name, value] of changes) {
    const hint = value === null ? "" : listenerSettingHint(name);
    if (hint !== "") return `There is no config ${name}${hint}`;
  }
  const changed = [...changes.keys()].filter(isSecurityConfig);
  if (changed.length === 0) return null;
  const isNew = (reason: string) => !config.leftOut.includes(reason);
  const isDropped = changed.some((name) => ![null, then.effectiveText(name)].includes(changes.get(name)!));
  const reason = then.leftOut.find((one) => isDropped || isNew(one));
  if (reason !== undefined) return reason;
  for (const [listener, started] of config.listeners.security) {
    const prefix = `listener.name.${listener.toLowerCase()}.`;
    const { tls } = effectiveSecurity(listener, started, then);
    if (tls === null || tryTls === undefined) continue;
    const touches = (store: RegExp) =>
      changed.some((name) => name.startsWith(prefix) && store.test(name.slice(prefix.length)));
    // Each store is tested separately, so that a broken one does not block replacing the other.
    const problem =
      (touches(/^ssl\.key/) ? tryTls({ ...tls.settings, truststore: null }) : null) ??
      (touches(/^ssl\.truststore/) ? tryTls({ ...tls.settings, keystore: null }) : null);
    if (problem !== null) return `Listener ${listener} cannot use this: ${problem}`;
    const before = effectiveSecurity(listener, started, config).tls;
    const demands = peerDemandsOf(then, listener);
    if (before === null || demands === null || !touches(/^ssl\.(key|truststore)/)) continue;
    const fault = tryTls(tls.settings, { listener, demands, before: before.settings });
    if (fault !== null) return `Listener ${listener} cannot use this: ${fault}`;
  }
  return null;
}
