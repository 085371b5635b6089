import { UsageError } from "../../core/model/errors.ts";
import { parseJaas } from "../../core/config/jaas.ts";
import { MECHANISMS, SECURITY_PROTOCOLS, usesSasl, isEncrypted } from "../../core/config/listener_security.ts";
import { readTlsSettings } from "../../core/config/tls_settings.ts";
import type { SettingText, TlsSettings } from "../../core/config/tls_settings.ts";
import { openTlsIdentity, tlsDialer } from "../../io/runtime/tls.ts";
import type { TlsIdentity } from "../../io/runtime/tls.ts";
import type { Dialer } from "../../io/tcp_stream.ts";
import type { Credentials } from "./sasl_login.ts";
import { tokenSource } from "./token_source.ts";

/** The TLS and SASL options of `Client.connect`. */
export interface ClientSecurity {
  readonly dialer?: Dialer;
  readonly login?: Credentials;
}

/** Returns the identity for these settings. Throws UsageError. */
export type IdentityOf = (settings: TlsSettings) => TlsIdentity;

/**
 * Reads `security.protocol`, `sasl.*` and `ssl.*` from a Kafka client.properties and ignores other keys. Throws a
 * one-line UsageError that contains no password.
 */
export function readClientSecurity(textOf: SettingText, identityOf: IdentityOf = openTlsIdentity): ClientSecurity {
  const named = (textOf("security.protocol") ?? "PLAINTEXT").trim();
  const protocol = SECURITY_PROTOCOLS.find((one) => one === named.toUpperCase());
  if (protocol === undefined) {
    throw new UsageError(`security.protocol=${named}: there are ${SECURITY_PROTOCOLS.join(", ")}`);
  }
  return {
    ...(isEncrypted(protocol) && { dialer: encryptedDialer(textOf, identityOf) }),
    ...(usesSasl(protocol) && { login: readCredentials(textOf) }),
  };
}

function encryptedDialer(textOf: SettingText, identityOf: IdentityOf): Dialer {
  const problems: string[] = [];
  const settings = readTlsSettings(textOf, problems);
  if (problems.length > 0) throw new UsageError(problems.join("; "));
  const checksHost = (textOf("ssl.endpoint.identification.algorithm") ?? "https").trim() !== "";
  return tlsDialer(identityOf(settings), checksHost);
}

function readCredentials(textOf: SettingText): Credentials {
  const named = textOf("sasl.mechanism")?.trim() ?? "GSSAPI";
  if (named === "OAUTHBEARER") {
    const module = parseJaas(textOf("sasl.jaas.config") ?? "");
    const options = typeof module === "string" ? new Map<string, string>() : module.options;
    return { mechanism: named, token: tokenSource(textOf, options) };
  }
  const mechanism = MECHANISMS.find((one) => one === named);
  if (mechanism === undefined) {
    throw new UsageError(`sasl.mechanism=${named}: set one of ${MECHANISMS.join(", ")}, OAUTHBEARER`);
  }
  const entry = parseJaas(textOf("sasl.jaas.config") ?? "");
  if (typeof entry === "string") throw new UsageError(`sasl.jaas.config: ${entry}`);
  const user = entry.options.get("username");
  const password = entry.options.get("password");
  if (user === undefined || password === undefined) {
    const advice = 'write username="..." and password="..." after the word required';
    throw new UsageError(`sasl.jaas.config: ${advice}`);
  }
  const isToken = entry.options.get("tokenauth")?.toLowerCase() === "true";
  return { mechanism, user, password, ...(isToken && { isToken }) };
}
