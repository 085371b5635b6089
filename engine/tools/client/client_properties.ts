/** Validates a client properties file, and rejects one that would connect less securely than intended. */
import { didYouMean, nearestName } from "../../core/base/spelling.ts";
import { UsageError } from "../../core/model/errors.ts";
import { SECURITY_PROTOCOLS, usesSasl, isEncrypted } from "../../core/config/listener_security.ts";
import type { SecurityProtocol } from "../../core/config/listener_security.ts";
import {
  CLIENT_PROPERTIES,
  LOGIN_MATERIAL,
  SERVER_LISTS,
  TLS_MATERIAL,
  isClientProperty,
} from "./client_property_names.ts";
import { isSet, refuseUnsupported, translateLibrdkafka } from "./librdkafka_properties.ts";
import type { Translation } from "./librdkafka_properties.ts";
import { protocolOfServers } from "../../cluster/client/server_address.ts";

type Properties = ReadonlyMap<string, string>;

export interface ClientPlan extends Translation {
  /** The bootstrap servers from the command line, or else from the file. */
  readonly servers: string | undefined;
  readonly usesTls: boolean;
}

const PROTOCOL = "security.protocol";

/** Detects a certificate, a JAAS file or another program's security settings passed by mistake. */
const FOREIGN_FILE = /-----BEGIN|LoginModule|ssl|tls|sasl|password/i;

/** Throws UsageError. Neither errors nor warnings quote a value, which may be a secret. */
export function planClient(given: Properties, namedServers: string | undefined): ClientPlan {
  const translation = translateLibrdkafka(given);
  const settings = new Map(translation.settings);
  const servers = namedServers ?? settings.get("bootstrap.servers")?.trim();
  const unknown = [...given.keys()].filter((name) => !isClientProperty(name));
  refuseMisspelt(given, unknown, servers !== undefined);
  if (servers === undefined && isSet(given, "bootstrap.controllers")) {
    throw new UsageError("bootstrap.controllers is not supported: name a broker in bootstrap.servers");
  }
  const named = given.get(PROTOCOL) ?? protocolOfServers(servers ?? "") ?? defaultProtocol(given);
  settings.set(PROTOCOL, named);
  if (unknown.length === given.size && FOREIGN_FILE.test([...given].flat().join("\n"))) {
    throw new UsageError("nothing in it is a client property: give a client.properties, or leave it out");
  }
  const warnings = [...unknownWarnings(given, unknown), ...translation.warnings];
  // readClientSecurity rejects an unknown protocol.
  const protocol = SECURITY_PROTOCOLS.find((one) => one === named.trim().toUpperCase());
  if (protocol !== undefined) {
    checkFeatures(given, protocol, settings.get("sasl.mechanism")?.trim());
    warnings.push(...unusedWarnings(given, protocol));
  }
  const usesTls = protocol !== undefined && isEncrypted(protocol);
  return { settings, sources: translation.sources, warnings, servers, usesTls };
}

/** Rejects a misspelt property if ignoring it would change the client's servers, trust or identity. */
function refuseMisspelt(given: Properties, unknown: readonly string[], hasServers: boolean): void {
  const decisive = [PROTOCOL, ...TLS_MATERIAL, ...LOGIN_MATERIAL, ...(hasServers ? [] : SERVER_LISTS)];
  for (const name of unknown) {
    const meant = nearestName(name, CLIENT_PROPERTIES);
    if (meant === null || !decisive.includes(meant) || given.has(meant)) continue;
    throw new UsageError(`unknown property ${visible(name)}; did you mean ${meant}?`);
  }
}

/** Matches a protocol setting that has a prefix, shares a line with another property, or uses the wrong name. */
const STRAY_PROTOCOL = /security[._-]?protocol\W*(ssl|sasl)|protocol\W*(ssl|sasl_\w+)\W*$/i;

function defaultProtocol(given: Properties): SecurityProtocol {
  const missing = `${PROTOCOL} is missing, so everything would be sent in the clear`;
  // The two exceptions configure TLS versions and the schema registry.
  const isStray = ([name, value]: readonly [string, string]): boolean =>
    name !== "ssl.protocol" && !name.startsWith("schema.registry.") && STRAY_PROTOCOL.test(`${name}=${value}`);
  if ([...given].some(isStray)) {
    throw new UsageError(`${missing}: write ${PROTOCOL}=... in a line of its own, with nothing before it`);
  }
  const login = LOGIN_MATERIAL.find((name) => isSet(given, name));
  const material = login ?? TLS_MATERIAL.find((name) => isSet(given, name));
  if (material === undefined) return "PLAINTEXT";
  const advice = `add ${PROTOCOL}=${login === undefined ? "SSL" : "SASL_SSL"}, or PLAINTEXT if that is meant`;
  throw new UsageError(`${material} is set, but ${missing}: ${advice}`);
}

function checkFeatures(given: Properties, protocol: SecurityProtocol, mechanism: string | undefined): void {
  if (isEncrypted(protocol)) refuseUnsupported(given, "TLS");
  if (!usesSasl(protocol)) return;
  if (mechanism === "OAUTHBEARER") return refuseUnsupported(given, mechanism);
  if (!isSet(given, "sasl.jaas.config") && isSet(given, "sasl.username") !== given.has("sasl.password")) {
    throw new UsageError("set both sasl.username and sasl.password");
  }
}

function unusedWarnings(given: Properties, protocol: SecurityProtocol): string[] {
  const unused = (names: readonly string[], result: string): string[] =>
    names
      .filter((name) => isSet(given, name))
      .slice(0, 1)
      .map((name) => `${name} has no effect with ${PROTOCOL}=${protocol}: ${result}`);
  const mechanisms = given.has(PROTOCOL) ? [] : ["sasl.mechanism", "sasl.mechanisms"];
  return [
    ...(isEncrypted(protocol) ? [] : unused(TLS_MATERIAL, "the connection is not encrypted")),
    ...(usesSasl(protocol) ? [] : unused([...LOGIN_MATERIAL, ...mechanisms], "SASL is not used")),
  ];
}

/** Prints only names that look like properties, because a stray line may be part of a password or key. */
function unknownWarnings(given: Properties, unknown: readonly string[]): string[] {
  const names = unknown.filter(
    (name) =>
      nearestName(name, CLIENT_PROPERTIES) !== null || (/^[a-z]+([._-][a-z\d]+)+$/i.test(name) && isSet(given, name)),
  );
  const warnings = names.map((name) => `unknown property ${visible(name)}${didYouMean(name, CLIENT_PROPERTIES)}`);
  const others = unknown.length - names.length;
  if (others === 0) return warnings;
  const advice = "a value that goes on in the next line needs a backslash before the line break";
  return [...warnings, `${others === 1 ? "1 line is" : `${others} lines are`} no client property: ${advice}`];
}

/** Escapes unusual characters, because the typo may be invisible in a terminal. */
function visible(name: string): string {
  return name.replace(/[^!-~]/g, (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, "0")}`);
}
