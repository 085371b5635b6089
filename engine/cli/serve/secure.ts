import { randomBytes } from "node:crypto";
import { mkdirSync, readFileSync, readdirSync, renameSync, writeFileSync } from "node:fs";
import { isIP } from "node:net";
import { hostname } from "node:os";
import { join, resolve } from "node:path";
import { SystemClock } from "../../io/clock.ts";
import { LOST_AND_FOUND } from "../../storage/log/directory_names.ts";
import { UsageError } from "../../core/model/errors.ts";
import { formatHostAndPort } from "../../core/config/listener.ts";
import { formatProperties } from "../../core/config/properties.ts";
import { endOf, hostsOf, makeIdentity } from "../../io/pki/certificates.ts";
import type { Command, Flags, Terminal } from "../../tools/shell/command.ts";
import { networkAddresses } from "../../io/system/network_addresses.ts";
import { SECURE_FOLDER } from "../../tools/shell/secure_folder.ts";
import { systemReason } from "../../io/system/system_reason.ts";
import { markSecured } from "./secured_directory.ts";

/** `millrace secure`: generates everything that a broker needs on an untrusted network. */
export const secureCommand: Command = {
  name: "secure",
  summary: "Generate certificates, an admin user and the configuration for a broker with TLS, SASL and ACLs.",
  positionals: "[DIR]",
  flags: {
    host: {
      kind: "list",
      value: "NAME",
      help: "host name or address that clients use (default: this machine's name); repeatable",
    },
    port: { kind: "number", short: "p", value: "PORT", help: "listener port (default 9092)" },
    dir: { kind: "text", short: "d", value: "DIR", help: "data directory (default ./data)" },
    user: { kind: "text", value: "NAME", help: "admin user name (default admin)" },
    days: { kind: "number", value: "N", help: "validity of the broker certificate (default 825)" },
    renew: { kind: "switch", help: "only renew the certificate; a running broker reloads it" },
  },
  notes: `
Creates the directory DIR (default ./secure) with:
  server.properties    for \`millrace serve --config\`: TLS, SASL, ACLs
  client.properties    admin credentials, for --command-config in Millrace's and Kafka's tools
  ca.pem               the CA certificate that clients must trust
  server.pem, ca-key.pem
                       private keys; store ca-key.pem elsewhere, as it is only needed to issue certificates

\`npm start\`, \`millrace serve\` and commands without --bootstrap-server use ./secure automatically.

To add users and grant permissions while the broker is running:
  millrace configs --alter --entity-type users --entity-name alice --add-config 'SCRAM-SHA-512=[password=...]'
  millrace acls --add --allow-principal User:alice --producer --topic events`,
  run: secure,
};

const DAYS = 825;
const AUTHORITY_DAYS = 3650;
const PORT = 9092;
const PASSWORD_BYTES = 24;
/** Every broker certificate also covers local connections. */
const LOCAL_HOSTS = ["localhost", "127.0.0.1", "::1"];
/** Matches names that never need quoting or escaping. */
const PLAIN_NAME = /^[A-Za-z0-9._-]+$/;
const PLAIN_LOGIN = "org.apache.kafka.common.security.plain.PlainLoginModule";
const PRIVATE = 0o600;

async function secure(flags: Flags, positionals: readonly string[], terminal: Terminal): Promise<number> {
  if (positionals.length > 1) throw new UsageError("give one folder for the files");
  const given = positionals[0] ?? SECURE_FOLDER;
  const files = new Files(resolve(given));
  const days = flags.number("days", 1) ?? DAYS;
  const hosts = flags.list("host");
  const wrong = hosts.find((host) => !/^[A-Za-z0-9._:-]+$/.test(host));
  if (wrong !== undefined) throw new UsageError(`--host ${wrong}: give a name or an address, without a port`);
  if (flags.switch("renew")) return renew(files, { days, hosts }, terminal);

  const user = flags.text("user") ?? "admin";
  if (!PLAIN_NAME.test(user)) throw new UsageError(`--user ${user}: use letters, digits, ".", "_" and "-"`);
  const port = flags.port("port") ?? PORT;
  const dataDir = resolve(flags.text("dir") ?? "data");
  files.make(given);
  const nowMs = new SystemClock().wallMs();
  const authority = await makeIdentity({
    commonName: "Millrace authority",
    hosts: [],
    days: AUTHORITY_DAYS,
    nowMs,
    authority: null,
  });
  // If a client sends no SNI host name, as Java does for a name without a dot, the broker advertises the address that
  // the client connected to.
  const addresses = [...LOCAL_HOSTS, ...networkAddresses()];
  const names = [...new Set([...(hosts.length > 0 ? hosts : [hostname()]), ...addresses])];
  const server = await makeIdentity({ commonName: names[0]!, hosts: names, days, nowMs, authority });
  const password = newSecret();
  const login = `${PLAIN_LOGIN} required username="${user}" password="${password}"`;
  files.write("ca-key.pem", authority.key, PRIVATE);
  files.write("ca.pem", authority.certificate);
  files.write("server.pem", server.key + server.certificate, PRIVATE);
  files.write(
    "server.properties",
    formatProperties([
      ["listeners", `SASL_SSL://0.0.0.0:${port}`],
      ["log.dirs", dataDir],
      ["ssl.keystore.type", "PEM"],
      ["ssl.keystore.location", files.path("server.pem")],
      ["sasl.enabled.mechanisms", "SCRAM-SHA-512,PLAIN"],
      ["listener.name.sasl_ssl.plain.sasl.jaas.config", `${login} user_${user}="${password}";`],
      // The broker uses these settings to connect to nodes that join later.
      ["sasl.mechanism.inter.broker.protocol", "PLAIN"],
      ["ssl.truststore.type", "PEM"],
      ["ssl.truststore.location", files.path("ca.pem")],
      ["authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"],
      ["super.users", `User:${user}`],
      ["delegation.token.secret.key", newSecret()],
    ]),
    PRIVATE,
  );
  files.write(
    "client.properties",
    formatProperties([
      ["bootstrap.servers", `127.0.0.1:${port}`],
      ["security.protocol", "SASL_SSL"],
      ["sasl.mechanism", "PLAIN"],
      ["sasl.jaas.config", `${login};`],
      ["ssl.truststore.type", "PEM"],
      ["ssl.truststore.location", files.path("ca.pem")],
    ]),
    PRIVATE,
  );
  markSecured(dataDir, (text) => terminal.out(`${text}\n`));
  const isFound = resolve(given) === resolve(SECURE_FOLDER);
  const naming = (flag: string, file: string) => (isFound ? "" : ` --${flag} ${join(given, file)}`);
  terminal.out(`${given} is ready: for ${names.join(", ")}, until ${dayOf(server.certificate)}
start:  npx millrace serve${naming("config", "server.properties")}
then:   npx millrace topics --list${naming("command-config", "client.properties")}
`);
  const translated = hosts.find((host) => isIP(host) !== 0 && !addresses.includes(host));
  if (translated !== undefined) {
    const setting = `advertised.listeners=SASL_SSL://${formatHostAndPort(translated, port)}`;
    const file = join(given, "server.properties");
    terminal.out(`${translated} is not an address of this machine: behind NAT, add ${setting} to ${file}\n`);
  }
  return 0;
}

async function renew(
  files: Files,
  { days, hosts }: { readonly days: number; readonly hosts: readonly string[] },
  terminal: Terminal,
): Promise<number> {
  const authority = { certificate: files.read("ca.pem"), key: files.read("ca-key.pem") };
  const wanted = hosts.length > 0 ? hosts : hostsOf(certificateIn(files.read("server.pem")));
  const names = [...new Set([...wanted, ...LOCAL_HOSTS])];
  const nowMs = new SystemClock().wallMs();
  const server = await makeIdentity({ commonName: names[0]!, hosts: names, days, nowMs, authority });
  files.write("server.pem", server.key + server.certificate, PRIVATE);
  const validity = `for ${names.join(", ")}, until ${dayOf(server.certificate)}`;
  terminal.out(`${files.path("server.pem")} is new: ${validity}\n`);
  return 0;
}

function newSecret(): string {
  return randomBytes(PASSWORD_BYTES).toString("base64url");
}

function certificateIn(text: string): string {
  return text.slice(text.indexOf("-----BEGIN CERTIFICATE-----"));
}

function dayOf(certificate: string): string {
  return endOf(certificate).toISOString().slice(0, 10);
}

/** Reads and atomically writes the files of one directory. */
class Files {
  readonly #dir: string;

  constructor(dir: string) {
    this.#dir = dir;
  }

  path(name: string): string {
    return join(this.#dir, name);
  }

  make(given: string): void {
    try {
      mkdirSync(this.#dir, { recursive: true, mode: 0o700 });
      if (readdirSync(this.#dir).every((name) => name === LOST_AND_FOUND)) return;
    } catch (error) {
      throw new UsageError(`${given} cannot be created: ${systemReason(error)}`, { cause: error });
    }
    throw new UsageError(`${given} is not empty: name a new folder, or renew its certificate with --renew`);
  }

  read(name: string): string {
    try {
      return readFileSync(this.path(name), "utf8");
    } catch (error) {
      throw new UsageError(`${this.path(name)} cannot be read: ${systemReason(error)}`, { cause: error });
    }
  }

  write(name: string, text: string, mode = 0o644): void {
    const unfinished = this.path(`.${name}.new`);
    try {
      writeFileSync(unfinished, text, { mode });
      renameSync(unfinished, this.path(name));
    } catch (error) {
      throw new UsageError(`${this.path(name)} cannot be written: ${systemReason(error)}`, { cause: error });
    }
  }
}
