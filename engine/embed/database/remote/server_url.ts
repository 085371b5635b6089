import { parseServers } from "../../../cluster/client/server_address.ts";
import { UsageError } from "../../../core/model/errors.ts";
import { SYSTEM_DIALER } from "../../../io/runtime/dialer.ts";
import { planClient } from "../../../tools/client/client_properties.ts";
import { plannedSecurity } from "../../../tools/client/planned_security.ts";
import type { Server } from "./remote_backend.ts";

/** A URL of the standard has one host. */
const URL_PARTS =
  /^kafka(?<tls>\+tls)?:\/\/(?:(?<user>[^:@]*)(?::(?<password>.*))?@)?(?<servers>[^/?@]*)\/?(?:\?(?<query>.*))?$/i;
const FORM =
  "kafka://HOST:PORT or kafka+tls://USER:PASSWORD@HOST:PORT,HOST:PORT, with special characters percent-encoded";
const SETTING = /^(?:ssl\.|sasl\.|client\.id$)/;

export function isServerUrl(target: string): boolean {
  return /^kafka(?:\+tls)?:/i.test(target);
}

/** Throws UsageError, which never quotes the URL, because that may have a password. */
export function serverOf(url: string, properties: Readonly<Record<string, string>>): Server & { clientId: string } {
  const { password, query, servers = "", tls, user } = URL_PARTS.exec(url.trim())?.groups ?? {};
  const given = new Map([...new URLSearchParams(query), ...Object.entries(properties)]);
  try {
    parseServers(servers);
    if (user !== undefined) given.set("sasl.username", decodeURIComponent(user));
    if (password !== undefined) given.set("sasl.password", decodeURIComponent(password));
  } catch {
    throw new UsageError(`write the URL as ${FORM}`);
  }
  const stray = given.keys().find((name) => !SETTING.test(name));
  if (stray !== undefined) {
    throw new UsageError(`${stray}: connect takes the properties ssl.*, sasl.* and client.id, and the URL chooses TLS`);
  }
  const usesSasl = given.keys().some((name) => name.startsWith("sasl."));
  if (usesSasl) given.getOrInsert("sasl.mechanism", "SCRAM-SHA-512");
  given.set("security.protocol", `${usesSasl ? "SASL_" : ""}${tls === undefined ? "PLAINTEXT" : "SSL"}`);
  if (tls === undefined && given.keys().some((name) => name.startsWith("ssl."))) {
    throw new UsageError("the properties ssl.* need TLS: begin the URL with kafka+tls://");
  }
  const plan = planClient(given, servers);
  if (plan.warnings.length > 0) throw new UsageError(plan.warnings.join("; "));
  return { dialer: SYSTEM_DIALER, ...plannedSecurity(plan), servers, clientId: given.get("client.id") ?? "millrace" };
}
