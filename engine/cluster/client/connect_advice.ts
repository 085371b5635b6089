/** What to tell a user whose connection failed: the advice depends on how far it got. */
import type { ClientSecurity } from "./client_security.ts";
import { ConnectionClosed, HandshakeFailed, HostUnknown, LookupTimedOut, NoKafkaAnswer } from "./connection_lost.ts";
import type { ConnectionLost } from "./connection_lost.ts";

const ANOTHER = "name another with --bootstrap-server";
const CLIENT_FILE = "the file of --command-config";

export const LOGIN_ADVICE =
  "its listener may require SASL: set security.protocol and the sasl properties in " + CLIENT_FILE;

/** One line for the failures at all bootstrap servers. A server that responded says more than a dead one. */
export function connectFailureText(failures: readonly ConnectionLost[], security: ClientSecurity): string {
  const failure =
    failures.find((one) => one instanceof HandshakeFailed || one instanceof ConnectionClosed) ?? failures.at(-1)!;
  const advice = adviceFor(failure, security);
  return advice === null ? failure.message : `${failure.message}: ${advice}`;
}

function adviceFor(failure: ConnectionLost, { dialer, login }: ClientSecurity): string | null {
  if (failure instanceof HostUnknown) return ANOTHER;
  if (failure instanceof LookupTimedOut) return `check the name server, or ${ANOTHER}`;
  if (failure instanceof HandshakeFailed) return handshakeAdvice(failure.message);
  if (failure instanceof NoKafkaAnswer) {
    return `check the port, a firewall on the way, and security.protocol in ${CLIENT_FILE}`;
  }
  if (failure instanceof ConnectionClosed) {
    if (dialer !== undefined) {
      return (
        "its listener may require a client certificate that it trusts: " + `see ssl.keystore.location in ${CLIENT_FILE}`
      );
    }
    return login === undefined
      ? "its listener may require TLS or SASL: name a client.properties for them with --command-config"
      : `its listener may require TLS: set security.protocol=SASL_SSL in ${CLIENT_FILE}`;
  }
  const code = (failure.cause as { readonly code?: unknown } | undefined)?.code;
  const isPortClosed = typeof code !== "string" || code === "ECONNREFUSED";
  return isPortClosed
    ? `start one with \`millrace serve\`, or ${ANOTHER}`
    : `check the network (${code}), or ${ANOTHER}`;
}

function handshakeAdvice(message: string): string | null {
  if (/\bssl\.[a-z]/.test(message)) return null; // it names the property to set
  if (message.includes("certificate is not for")) return "connect by a name that the certificate has";
  if (message.includes("its certificate")) return null;
  return `check that this port speaks TLS, and security.protocol and ssl.keystore.location in ${CLIENT_FILE}`;
}
