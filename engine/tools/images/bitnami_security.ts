/** Turns the user, password and TLS variables of bitnami/kafka into properties. */
import { saslLogins } from "../../core/config/broker_jaas.ts";
import { listOf } from "../../core/config/config_providers.ts";
import { formatJaas } from "../../core/config/jaas.ts";
import type { Variables } from "../../core/config/jvm_options.ts";
import { protocolOf } from "../../core/config/listener.ts";
import { isEncrypted, usesSasl } from "../../core/config/listener_security.ts";
import type { SecurityProtocol } from "../../core/config/listener_security.ts";
import { UsageError } from "../../core/model/errors.ts";
import { isScram } from "../shell/scram_text.ts";
import type { HostEnvironment } from "./host_environment.ts";
import { BITNAMI_SECURITY } from "./image_variables.ts";
import { namedJaasFile } from "./jaas_file.ts";
import { bitnamiFile, mountedJaasFile, originalOfCopy } from "./kafka_images.ts";

type Properties = ReadonlyMap<string, string>;

interface Account {
  readonly name: string;
  readonly password: string;
}

export interface ScramUser {
  readonly mechanism: string;
  readonly name: string;
  readonly password: string;
}

export interface BitnamiSecurity {
  /** Defaults: a property that the user has set takes precedence. */
  readonly properties: Properties;
  /** Created when the data directory is formatted. */
  readonly scramUsers: readonly ScramUser[];
  /** For the producer.properties and consumer.properties that health checks use. */
  readonly client: Properties;
  readonly warnings: readonly string[];
}

const STORE_PROPERTY = /^ssl\.(key|keystore|truststore)\./;
/** What bitnami/kafka gives an account without a password, so data directories may have it stored. */
export const DEFAULT_PASSWORD = "bitnami";
const DEFAULT_MECHANISMS = "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512";
const PLAIN_MODULE = "org.apache.kafka.common.security.plain.PlainLoginModule";
const SCRAM_MODULE = "org.apache.kafka.common.security.scram.ScramLoginModule";

/** Bitnami's defaults must not apply to listeners that were configured in another image's style. */
export function usesBitnamiSecurity(variables: Variables): boolean {
  const isOnlyBitnami = (name: string): boolean =>
    Boolean(variables[`KAFKA_CFG_${name}`] && !variables[`KAFKA_${name}`]);
  return (
    ["LISTENERS", "ADVERTISED_LISTENERS", "LISTENER_SECURITY_PROTOCOL_MAP"].some(isOnlyBitnami) ||
    Object.keys(variables).some((name) => variables[name] && BITNAMI_SECURITY.test(name))
  );
}

/** Throws UsageError. */
export function bitnamiSecurity(given: Properties, host: HostEnvironment): BitnamiSecurity {
  const protocols = listenerProtocols(given);
  const hasTls = [...protocols.values()].some(isEncrypted);
  const hasSasl = [...protocols.values()].some(usesSasl);
  const stores = hasTls ? storeProperties(given, host) : new Map<string, string>();
  const sasl = hasSasl ? saslSettings(given, host, protocols) : null;
  const clientAuth = hasTls ? clientAuthProperties(host.variables, protocols) : [];
  const warnings = [...(sasl?.warnings ?? [])];
  if (!hasSasl && host.variables["KAFKA_CLIENT_PASSWORDS"]) {
    const advice = "give one the protocol SASL_SSL or SASL_PLAINTEXT in KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP";
    warnings.push(`KAFKA_CLIENT_PASSWORDS is set, but no listener asks for a password: ${advice}`);
  }
  return {
    properties: new Map([...stores, ...clientAuth, ...(sasl?.properties ?? [])]),
    scramUsers: sasl?.scramUsers ?? [],
    client: new Map([
      ...[...stores, ...given].filter(([name]) => hasTls && STORE_PROPERTY.test(name)),
      ...(sasl?.client ?? []),
    ]),
    warnings,
  };
}

type Protocols = ReadonlyMap<string, SecurityProtocol>;

/** By lower-case name. A broker also uses the controllers' listener, as a client. */
function listenerProtocols(given: Properties): Protocols {
  const own = listOf(given.get("listeners")).map((listener) => listener.split(":")[0]!);
  const map = given.get("listener.security.protocol.map") ?? "";
  const names = [...own, ...listOf(given.get("controller.listener.names"))];
  return new Map(names.map((name) => [name.toLowerCase(), protocolOf(name.toUpperCase(), map) ?? "PLAINTEXT"]));
}

function storeProperties(given: Properties, host: HostEnvironment): Map<string, string> {
  const { KAFKA_CERTIFICATE_PASSWORD: password, KAFKA_TLS_TRUSTSTORE_FILE: named, KAFKA_TLS_TYPE } = host.variables;
  const type = (KAFKA_TLS_TYPE || "JKS").toUpperCase();
  if (type !== "JKS" && type !== "PEM") throw new UsageError("KAFKA_TLS_TYPE: give JKS or PEM");
  const isGiven = (pattern: RegExp): boolean => [...given.keys()].some((name) => pattern.test(name));
  const found = new Map<string, string>();
  if (!isGiven(/ssl\.keystore\.(location|key)$/)) {
    found.set("ssl.keystore.type", type);
    if (type === "JKS") found.set("ssl.keystore.location", certificateFile(host, "kafka.keystore.jks"));
    else {
      found.set("ssl.keystore.key", certificateText(host, "kafka.keystore.key"));
      found.set("ssl.keystore.certificate.chain", certificateText(host, "kafka.keystore.pem"));
    }
  }
  const truststore = named || bitnamiFile(host, `certs/kafka.truststore.${type.toLowerCase()}`);
  if (truststore !== undefined && !isGiven(/^ssl\.truststore\.(location|certificates)$/)) {
    found.set("ssl.truststore.type", type).set("ssl.truststore.location", originalOfCopy(host, truststore));
  }
  const protectedParts = type === "JKS" ? ["key", "keystore", "truststore"] : ["key"];
  if (password) for (const part of protectedParts) found.set(`ssl.${part}.password`, password);
  return found;
}

function certificateFile(host: HostEnvironment, name: string): string {
  const path = bitnamiFile(host, `certs/${name}`);
  if (path !== undefined) return path;
  const advice = `mount it in /opt/bitnami/kafka/config/certs, or set KAFKA_CFG_SSL_KEYSTORE_LOCATION`;
  throw new UsageError(`a listener uses TLS, but there is no ${name}: ${advice}`);
}

function certificateText(host: HostEnvironment, name: string): string {
  const path = certificateFile(host, name);
  const text = host.readText(path);
  if (text === null) throw new UsageError(`${path} cannot be read: run the container as the file's owner`);
  return text;
}

function clientAuthProperties(variables: Variables, protocols: Protocols): [string, string][] {
  const ofListeners = [...protocols.keys()].flatMap((listener): [string, string][] => {
    const value = variables[`KAFKA_TLS_${listener.toUpperCase()}_CLIENT_AUTH`];
    return value ? [[`listener.name.${listener}.ssl.client.auth`, value]] : [];
  });
  return [["ssl.client.auth", variables["KAFKA_TLS_CLIENT_AUTH"] || "required"], ...ofListeners];
}

interface Accounts {
  readonly clients: readonly Account[];
  /** Each has at most one. */
  readonly broker: readonly Account[];
  readonly controller: readonly Account[];
}

/** An account exists only if its password is set. */
function accountsOf(variables: Variables): Accounts {
  const account = (prefix: string, defaultName: string): Account[] => {
    const name = variables[`${prefix}_USER`];
    const password = variables[`${prefix}_PASSWORD`];
    return password ? [{ name: name || defaultName, password }] : [];
  };
  const words = (text: string): string[] => text.split(/[,;\s]+/).filter(Boolean);
  const names = words(variables["KAFKA_CLIENT_USERS"] || variables["KAFKA_BROKER_USER"] || "user");
  const passwords = words(variables["KAFKA_CLIENT_PASSWORDS"] || variables["KAFKA_BROKER_PASSWORD"] || "");
  if (passwords.length > 0 && names.length !== passwords.length) {
    throw new UsageError("KAFKA_CLIENT_PASSWORDS: give one password for each name in KAFKA_CLIENT_USERS");
  }
  return {
    clients: passwords.map((password, at) => ({ name: names[at]!, password })),
    broker: account("KAFKA_INTER_BROKER", "user"),
    controller: account("KAFKA_CONTROLLER", "controller_user"),
  };
}

/** Throws UsageError unless the configuration has the accounts that it needs. */
function saslSettings(given: Properties, host: HostEnvironment, protocols: Protocols): BitnamiSecurity {
  const { broker, clients, controller } = accountsOf(host.variables);
  const unset = new Set<string>();
  if (host.variables["KAFKA_CLIENT_USERS"] && clients.length === 0) unset.add("KAFKA_CLIENT_PASSWORDS");
  const lower = (name: string): string[] => [...listOf(given.get(name)?.toLowerCase())];
  const controllers = lower("controller.listener.names");
  const [interBroker = "internal"] = [
    ...lower("inter.broker.listener.name"),
    ...lower("security.inter.broker.protocol"),
  ];
  const mechanisms = given.get("sasl.enabled.mechanisms") || DEFAULT_MECHANISMS;
  const properties = new Map([["sasl.enabled.mechanisms", mechanisms]]);
  const ofControllers = given.get("sasl.mechanism.controller.protocol");
  for (const listener of ofControllers ? controllers : []) {
    properties.set(`listener.name.${listener}.sasl.enabled.mechanisms`, ofControllers!);
  }
  if (![...clients, ...broker, ...controller].some(({ password }) => password === DEFAULT_PASSWORD)) {
    properties.set("sasl.scram.refused.password", DEFAULT_PASSWORD);
  }
  const logins = mountedJaasFile(host) === undefined ? saslLogins(new Map([...properties, ...given])) : [];
  for (const { listener, mechanism, property } of logins.filter((login) => !given.has(login.property))) {
    const isController = controllers.includes(listener);
    const own = isController ? controller : listener === interBroker ? broker : [];
    const accepted = isController ? own : [...clients, ...own];
    const [ofNodes] = lower(`sasl.mechanism.${isController ? "controller" : "inter.broker"}.protocol`);
    const needsOwn = mechanism === "plain" || (mechanism.startsWith("scram-") && mechanism === ofNodes);
    if ((isController || listener === interBroker) && needsOwn && own.length === 0) {
      unset.add(isController ? "KAFKA_CONTROLLER_PASSWORD" : "KAFKA_INTER_BROKER_PASSWORD");
    } else if (mechanism === "plain" && accepted.length === 0) unset.add("KAFKA_CLIENT_PASSWORDS");
    if (mechanism === "plain" && accepted.length > 0) {
      properties.set(property, jaasOf(PLAIN_MODULE, own[0], accepted));
    } else if (mechanism.startsWith("scram-") && own.length > 0) {
      properties.set(property, jaasOf(SCRAM_MODULE, own[0], []));
    }
  }
  // A JAAS file has the accounts that the variables lack.
  if (unset.size > 0 && namedJaasFile(host) === undefined) {
    throw new UsageError(`a listener uses SASL, and there is no default password: set ${[...unset].join(" and ")}`);
  }
  // The controllers store SCRAM users for the whole cluster, so they need those of the brokers' listeners too.
  const scramUsers = [
    ...scramAccounts(mechanisms, clients),
    ...scramAccounts(given.get("sasl.mechanism.inter.broker.protocol"), broker),
    ...scramAccounts(ofControllers, controller),
  ];
  const warnings: string[] = [];
  if (mountedJaasFile(host) !== undefined && host.variables["KAFKA_CLIENT_USERS"]) {
    warnings.push("the JAAS file replaces KAFKA_CLIENT_USERS for the mechanism PLAIN: add the users to the file");
  }
  const byName = new Map(
    scramUsers.map(({ account, mechanism }) => [`${mechanism} ${account.name}`, { ...account, mechanism }]),
  );
  const client = clientLogin(host.variables, protocols, mechanisms, clients[0]);
  return { properties, scramUsers: [...byName.values()], client, warnings };
}

function scramAccounts(
  mechanisms: string | undefined,
  accounts: readonly Account[],
): { mechanism: string; account: Account }[] {
  return listOf(mechanisms?.toUpperCase())
    .filter(isScram)
    .flatMap((mechanism) => accounts.map((account) => ({ mechanism, account })));
}

function clientLogin(variables: Variables, protocols: Protocols, mechanisms: string, account?: Account): Properties {
  const listener = variables["KAFKA_CLIENT_LISTENER_NAME"] || variables["KAFKA_CLIENT_LISTENER"] || "CLIENT";
  const protocol = protocols.get(listener.toLowerCase());
  if (protocol === undefined || !usesSasl(protocol) || account === undefined) return new Map();
  const strongest = ["SCRAM-SHA-512", "SCRAM-SHA-256"].find((name) => mechanisms.includes(name)) ?? "PLAIN";
  const mechanism = variables["KAFKA_CLIENT_SASL_MECHANISM"] || strongest;
  return new Map([
    ["security.protocol", protocol],
    ["sasl.mechanism", mechanism],
    ["sasl.jaas.config", jaasOf(mechanism === "PLAIN" ? PLAIN_MODULE : SCRAM_MODULE, account, [])],
  ]);
}

/** `own` is the account that this side logs in with. */
function jaasOf(module: string, own: Account | undefined, accepted: readonly Account[]): string {
  const options = new Map(accepted.map(({ name, password }) => [`user_${name}`, password]));
  if (own !== undefined) options.set("username", own.name).set("password", own.password);
  return formatJaas({ module, options });
}
