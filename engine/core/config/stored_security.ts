/** Validates dynamic security settings together with the static ones. */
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
 * Returns the `stored` settings that would break a listener; all others remain in effect. `textsWith` returns the
 * configuration with only the named settings applied.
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
  // Settings can depend on each other (ssl.client.auth needs a trust store), so repeat until no more can be applied.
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

/** Groups the location, type and passwords of a key store or trust store, which must be applied together. */
function unitOf(name: string): string {
  const setting = listenerSettingOf(name) ?? name;
  const prefix = name.slice(0, name.length - setting.length);
  if (/^ssl\.key(store)?\./.test(setting)) return `${prefix}ssl.keystore`;
  return setting.startsWith("ssl.truststore.") ? `${prefix}ssl.truststore` : name;
}

/** Returns a listener's effective security settings, or those from startup if they are invalid. */
export function effectiveSecurity(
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
