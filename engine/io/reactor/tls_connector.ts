import type { NativeTls, TlsMaterial } from "../../../native/tls.ts";
import type { TlsClient } from "./borrowing_stream.ts";

export interface TlsServer {
  readonly material: TlsMaterial;
  /** The name or address that the server's certificate must have. Null: any. */
  readonly verifiedHost: string | null;
  /** For SNI. */
  readonly serverName: string | null;
}

/** Parsing the system's CAs takes tens of milliseconds, so connections with the same material share a context. */
const CONTEXTS = new WeakMap<TlsMaterial, number>();
const UNUSED_CONTEXTS = new FinalizationRegistry<() => void>((free) => free());

/** The client's end of TLS with OpenSSL, which verifies the server in the handshake. Null: it rejects the material. */
export function tlsClientOf(tls: NativeTls, server: TlsServer): TlsClient | null {
  const context = contextOf(tls, server.material);
  if (context === null) return null;
  return (onSecured) => ({
    begin({ address }) {
      if (!tls.begin(address, context, "required")) return false;
      if (tls.connect(address, server.verifiedHost, server.serverName)) return true;
      tls.end(address);
      return false;
    },
    admit({ address }) {
      // OpenSSL verifies nothing under a cipher without authentication, which the settings could name.
      if (tls.tell(address, "certificate") === null) return null;
      onSecured();
      return { subject: null, serverName: null };
    },
    tellRefusal() {},
    errorOf: () => null,
    end: ({ address }) => tls.end(address),
  });
}

function contextOf(tls: NativeTls, material: TlsMaterial): number | null {
  const known = CONTEXTS.get(material);
  if (known !== undefined) return known;
  const context = tls.newContext(material);
  if (context === null) return null;
  CONTEXTS.set(material, context);
  UNUSED_CONTEXTS.register(material, tls.freeContext.bind(tls, context));
  return context;
}
