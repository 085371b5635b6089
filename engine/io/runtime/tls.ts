/** The runtime's TLS. A node without TLS never loads it. */
import type { PeerChange } from "../../core/config/peer_certificate.ts";
import type { TlsSettings } from "../../core/config/tls_settings.ts";
import { UsageError } from "../../core/model/errors.ts";
import type * as TlsContexts from "./tls_context.ts";
import type * as TlsDialers from "./tls_dialer.ts";
import type { Dialer } from "../tcp_stream.ts";

export type TlsIdentity = TlsContexts.TlsIdentity;
type IdentityOptions = TlsContexts.TlsIdentityOptions;

/** Reads the key store and the trust store. Throws UsageError. */
export function openTlsIdentity(settings: TlsSettings, options?: IdentityOptions): TlsIdentity {
  return new (require("./tls_context.ts") as typeof TlsContexts).TlsIdentity(settings, options);
}

/** `checksHost`: the server's certificate must name the host that was dialed. */
export function tlsDialer(identity: TlsIdentity, checksHost: boolean): Dialer {
  return dialers().tlsDialer(identity, checksHost);
}

/** For a node that connects to its own listener. */
export function ownTlsDialer(identity: TlsIdentity): Dialer {
  return dialers().ownTlsDialer(identity);
}

/** Why a listener could not use these settings now, or null. With `change`: why other nodes could not. */
export function tryTls(settings: TlsSettings, change?: PeerChange): string | null {
  if (change !== undefined) return faultOfChange(settings, change);
  try {
    return openTlsIdentity(settings, { checksPeers: false }).problem;
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    return error.message;
  }
}

function faultOfChange(settings: TlsSettings, { before, demands }: PeerChange): string | null {
  try {
    return openTlsIdentity(before, { checksPeers: false }).faultOfChange(settings, demands);
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    return null; // a broken store must not block its replacement
  }
}

function dialers(): typeof TlsDialers {
  return require("./tls_dialer.ts") as typeof TlsDialers;
}
