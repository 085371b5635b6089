/** Security settings that were changed at run time, judged together with those of the start. */
import { listenerSettingOf } from "./broker_config_security.ts";
import type { ListenerSettings } from "./listener.ts";
import { readListenerSecurity } from "./listener_security.ts";
import type { ListenerSecurity } from "./listener_security.ts";
import type { SettingText } from "./tls_settings.ts";

export interface UnusableSettings {
  readonly names: readonly string[];
  readonly reason: string;
}

/**
 * The `stored` settings that a listener cannot work with; all others stay in force. `textsWith` gives the
 * configuration in which only the named ones are applied.
 */
export function unusableSecurity(
  { security }: ListenerSettings,
  stored: readonly string[],
  textsWith: (applied: readonly string[]) => SettingText,
): UnusableSettings[] {
  const problemWith = (applied: readonly string[]): string | undefined => {
    const problems: string[] = [];
    for (const [name, { protocol }] of security) {
      readListenerSecurity(name, protocol, textsWith(applied), problems);
    }
    return problems[0];
  };
  if (problemWith(stored) === undefined) return [];
  const waiting = new Set(Map.groupBy(stored, unitOf).values());
  const applied: string[] = [];
  // One may need another, as ssl.client.auth needs a trust store.
  for (let before = 0; before !== waiting.size;) {
    before = waiting.size;
    for (const names of waiting) {
      if (problemWith([...applied, ...names]) !== undefined) continue;
      applied.push(...names);
      waiting.delete(names);
    }
  }
  return Array.from(waiting, (names) => ({ names, reason: problemWith([...applied, ...names])! }));
}

/** The location, type and passwords of a store make sense only together. */
function unitOf(name: string): string {
  const setting = listenerSettingOf(name) ?? name;
  const prefix = name.slice(0, name.length - setting.length);
  if (/^ssl\.key(store)?\./.test(setting)) return `${prefix}ssl.keystore`;
  return setting.startsWith("ssl.truststore.") ? `${prefix}ssl.truststore` : name;
}

/** What is in force for a listener that began with `started`. */
export function securityInForce(
  listener: string,
  started: ListenerSecurity,
  config: { effectiveText(name: string): string | null },
): ListenerSecurity {
  const problems: string[] = [];
  const textOf = (name: string) => config.effectiveText(name);
  const now = readListenerSecurity(listener, started.protocol, textOf, problems);
  // An embedded broker may have listeners that the configuration of its directory does not describe.
  return problems.length === 0 ? now : started;
}
