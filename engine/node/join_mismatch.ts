/** Finds out whether a port that closes connections wants other security, or is a proxy without a node behind it. */
import { Client } from "../cluster/client/client.ts";
import { readClientSecurity } from "../cluster/client/client_security.ts";
import type { ClientSecurity } from "../cluster/client/client_security.ts";
import { ConnectionLost } from "../cluster/client/connection_lost.ts";
import type { HostAndPort } from "../core/config/member_config.ts";
import { SystemClock } from "../io/clock.ts";
import { CertificateRefused } from "../io/tls_side.ts";

/** Whether the port responds without TLS although `security` has it, or the other way round. Sends no credentials. */
export async function speaksOtherProtocol(address: HostAndPort, security: ClientSecurity): Promise<boolean> {
  const protocol = security.dialer === undefined ? "SSL" : "PLAINTEXT";
  const other = readClientSecurity((name) => (name === "security.protocol" ? protocol : null));
  try {
    (await Client.connect({ ...address, ...other, clientId: "millrace-join", clock: new SystemClock() })).close();
    return true;
  } catch (error) {
    if (!(error instanceof ConnectionLost)) throw error;
    return error.cause instanceof CertificateRefused;
  }
}
