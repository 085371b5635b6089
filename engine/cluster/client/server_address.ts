import { UsageError } from "../../core/model/errors.ts";
import { PORT_MAX } from "../../core/config/listener.ts";
import { SECURITY_PROTOCOLS, usesSasl, isEncrypted } from "../../core/config/listener_security.ts";
import type { SecurityProtocol } from "../../core/config/listener_security.ts";
import type { ClientSecurity } from "./client_security.ts";

export interface ServerAddress {
  readonly host: string;
  readonly port: number;
}

const DEFAULT_PORT = 9092;
const SCHEME = /^([A-Za-z][\w+.-]*):\/\//;
const HOST_AND_PORT = /^(?:\[([^\]]+)\]|([^:[\]/]+))(?::(\d{1,5}))?\/?$/;
/** Digits alone are a port without its host, which the resolver would take for an IPv4 address. */
const HOST_ALONE = /^(?!\d+$)[\w.-]+$/;

/** The addresses in `[SCHEME://]HOST[:PORT],...`; an IPv6 host is in brackets. Throws UsageError. */
export function parseServers(text: string): ServerAddress[] {
  return text.split(",").map((item) => {
    const [match, bracketed, name, digits] = HOST_AND_PORT.exec(item.trim().replace(SCHEME, "")) ?? [];
    const port = digits === undefined ? DEFAULT_PORT : Number(digits);
    const isHost = digits !== undefined || name === undefined || HOST_ALONE.test(name);
    if (match === undefined || !isHost || port < 1 || port > PORT_MAX) {
      throw new UsageError(`--bootstrap-server ${item}: write it as HOST:PORT`);
    }
    return { host: bracketed ?? name!, port };
  });
}

/** The first protocol other than PLAINTEXT that a scheme in the list names. */
export function protocolOfServers(text: string): SecurityProtocol | undefined {
  return schemesOf(text)
    .map(protocolNamed)
    .find((one) => one !== undefined && one !== "PLAINTEXT");
}

/**
 * Throws UsageError unless `security` protects at least as much as each scheme asks for. More is fine: Kafka's Java
 * client ignores the scheme, so PLAINTEXT:// appears in files that set another protocol.
 */
export function checkSchemes(text: string, { dialer, login }: ClientSecurity): void {
  for (const scheme of schemesOf(text)) {
    const protocol = protocolNamed(scheme);
    if (protocol === undefined) {
      if (dialer !== undefined) continue; // a listener's name, which may stand for any protocol
      const advice = `write ${SECURITY_PROTOCOLS.map((one) => `${one}://`).join(", ")} or only HOST:PORT`;
      throw new UsageError(`${scheme}:// is not a security protocol: ${advice}`);
    }
    const lacksTls = isEncrypted(protocol) && dialer === undefined;
    if (lacksTls || (usesSasl(protocol) && login === undefined)) {
      const advice = `give --command-config a file with security.protocol=${protocol}`;
      throw new UsageError(`${scheme}:// asks for ${lacksTls ? "TLS" : "a login"}: ${advice}`);
    }
  }
}

function schemesOf(text: string): string[] {
  return text.split(",").flatMap((item) => SCHEME.exec(item.trim())?.[1] ?? []);
}

function protocolNamed(scheme: string): SecurityProtocol | undefined {
  return SECURITY_PROTOCOLS.find((one) => one === scheme.toUpperCase());
}
