import { isLoopback } from "../../core/config/listener.ts";
import type { ListenerSettings } from "../../core/config/listener.ts";
import { MECHANISMS } from "../../core/config/listener_security.ts";
import type { MechanismName } from "../../core/config/listener_security.ts";
import type { TlsSettings } from "../../core/config/tls_settings.ts";
import type { Session } from "./browser/access_api.ts";

/** The listener through which the web UI connects to its broker, and how users must authenticate. */
export interface Entrance {
  readonly entry: Session["entry"];
  readonly listener: string;
  readonly mechanisms: readonly MechanismName[];
  readonly tls: TlsSettings | null;
  /** Read-only access needs no token or password. */
  readonly isOpen: boolean;
}

/**
 * If any listener authenticates clients, so does the web UI, since an open listener may be only for other brokers.
 * Logins never use a listener that requires a client certificate, because the web UI does not have the user's.
 */
export function entranceOf({ listeners, security }: ListenerSettings, uiHost: string): Entrance {
  const ways = listeners.map(({ name }) => {
    const { sasl, tls } = security.get(name) ?? { sasl: null, tls: null };
    const offered = tls?.clientAuth === "required" ? [] : (sasl?.mechanisms ?? []);
    return {
      listener: name,
      tls: tls?.settings ?? null,
      mechanisms: MECHANISMS.filter((mechanism) => offered.some((each) => each.name === mechanism)),
      asks: sasl !== null || (tls !== null && tls.clientAuth !== "none"),
    };
  });
  if (!ways.some(({ asks }) => asks)) return { ...ways[0]!, entry: "token", isOpen: isLoopback(uiHost) };
  const withPasswords = ways.filter(({ mechanisms }) => mechanisms.length > 0);
  const way = withPasswords.find(({ tls }) => tls !== null) ?? withPasswords[0];
  return { ...(way ?? ways[0]!), entry: way === undefined ? "none" : "password", isOpen: false };
}
