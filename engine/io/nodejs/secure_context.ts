import { X509Certificate, createPrivateKey } from "node:crypto";
import type { KeyObject } from "node:crypto";
import { createSecureContext } from "node:tls";
import { contextOptions } from "../tls_side.ts";
import type { TlsSide } from "../tls_side.ts";

/** Builds the options for a node:tls socket. Throws the TLS library's error for an invalid key. */
export function secureContextOf(side: TlsSide, _checksPeers: boolean): object {
  const own = side.own && { ...side.own, key: checkedKey(side.own), passphrase: undefined };
  // A session with a client certificate can be resumed only if a session ID context is set.
  const options = { ...contextOptions({ ...side, own }), sessionIdContext: "millrace" };
  return { secureContext: createSecureContext(options) };
}

/** Decrypted. Deno's node:tls takes no passphrase, and does not compare the key with the certificate. */
function checkedKey({ chain, key, passphrase = "" }: NonNullable<TlsSide["own"]>): string {
  const parsed = parseKey(key, passphrase);
  if (!new X509Certificate(chain[0]!).checkPrivateKey(parsed)) {
    throw Object.assign(new Error("another key"), { code: "KEY_VALUES_MISMATCH" });
  }
  return parsed.export({ type: "pkcs8", format: "pem" }).toString();
}

function parseKey(key: string, passphrase: string): KeyObject {
  try {
    return createPrivateKey({ key, passphrase });
  } catch (cause) {
    // Deno's error does not tell a wrong password from a damaged key.
    throw key.includes("ENCRYPTED") ? new Error("the password does not open the key", { cause }) : cause;
  }
}
