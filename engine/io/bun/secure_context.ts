import type * as Tls from "node:tls";
import { contextOptions } from "../tls_side.ts";
import type { TlsSide } from "../tls_side.ts";

/** Bun's own groups, and P-521, which OpenSSL and Kafka have. */
const ecdhCurve = "X25519MLKEM768:X25519:P-256:P-384:P-521";

/** Builds Bun's `tls` option. Throws the TLS library's error for an invalid key. */
export function secureContextOf(side: TlsSide, checksPeers: boolean): object {
  const serverOnly = checksPeers ? null : serverOnlyContext(side);
  if (serverOnly !== null) return serverOnly;
  const { createSecureContext } = require("node:tls") as typeof Tls;
  return { secureContext: createSecureContext({ ...contextOptions(side), ecdhCurve }).context as unknown };
}

/**
 * For a listener that does not verify clients. Bun accepts PEM directly, which avoids loading node:tls, the main
 * startup cost of TLS (bench/suites/security.ts).
 */
function serverOnlyContext({ ciphers, own, versions }: TlsSide): Bun.TLSOptions | null {
  const isUsual = ciphers.length === 0 && versions.join() === "TLSv1.2,TLSv1.3";
  if (!isUsual || own === null || own.passphrase !== undefined) return null;
  const cert = own.chain.join("\n");
  // With other authorities, or the system's, each handshake would search them for the certificate's issuer.
  const tls = { key: own.key, cert, ca: cert, ecdhCurve };
  try {
    // Bun can validate a key only by listening with it.
    Bun.listen({ hostname: "127.0.0.1", port: 0, tls, socket: { data() {} } }).stop(true);
    return tls;
  } catch {
    return null; // node:tls says what is wrong
  }
}
