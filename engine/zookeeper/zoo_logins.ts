/** The authentication settings of zoo.cfg. */
import { parseJaasFile } from "../core/config/jaas.ts";
import { JAAS_FILE_PROPERTY, jaasFilePath } from "../core/config/jvm_options.ts";
import { plainUsers } from "../core/config/listener_security.ts";
import type { LoginRules } from "./server/login.ts";
import { SASL_SUPER_NAME } from "./tree/acl.ts";
import type { Identity } from "./wire/protocol.ts";
import type { ZooProperties } from "./zoo_properties.ts";

const PROVIDER = /^org\.apache\.zookeeper\.server\.auth\.(SASL|X509|Digest|IP)AuthenticationProvider$/;
const NEEDS_USERS = `needs users: set ${JAAS_FILE_PROPERTY}`;

export function readLoginRules(file: ZooProperties): LoginRules {
  const passwords = readPasswords(file);
  const superPassword = file.text("SASLAuthenticationProvider.superPassword");
  if (superPassword !== null) {
    if (passwords.has(SASL_SUPER_NAME)) passwords.set(SASL_SUPER_NAME, superPassword);
    else file.warnings.push("SASLAuthenticationProvider.superPassword needs user_super in the JAAS file");
  }
  const superusers = (scheme: string, pattern: RegExp): Identity[] =>
    file
      .names(pattern)
      .flatMap((name) => file.text(name) ?? [])
      .map((id) => ({ scheme, id }));
  checkProviders(file, passwords.size > 0);
  return {
    passwords,
    requiresSasl: readRequiresSasl(file, passwords.size > 0),
    superusers: [
      ...superusers("digest", /^DigestAuthenticationProvider\.superDigest$/),
      ...superusers("x509", /^X509AuthenticationProvider\.superUser$/),
      ...superusers("sasl", /^superUser(\.|$)/),
    ],
  };
}

function readRequiresSasl(file: ZooProperties, hasUsers: boolean): boolean {
  const [requiredBy] = ["sessionRequireClientSASLAuth", "enforce.auth.enabled"].filter((name) => file.flag(name));
  if (file.text("enforce.auth.schemes") !== "sasl" && requiredBy === "enforce.auth.enabled") {
    file.problems.push("enforce.auth.enabled: set enforce.auth.schemes=sasl, or use only secureClientPort");
  }
  // Many guides recommend this setting, which no ZooKeeper release reads.
  const isWished = file.text("requireClientAuthScheme")?.toLowerCase() === "sasl";
  if (!hasUsers && (requiredBy !== undefined || isWished)) {
    file.problems.push(`${requiredBy ?? "requireClientAuthScheme"} ${NEEDS_USERS}`);
  } else if (isWished && requiredBy === undefined) {
    const advice = "to refuse anonymous clients, set sessionRequireClientSASLAuth=true";
    file.warnings.push(`requireClientAuthScheme has no effect, as in ZooKeeper: ${advice}`);
  }
  return requiredBy !== undefined;
}

function checkProviders(file: ZooProperties, hasUsers: boolean): void {
  for (const name of file.names(/^authProvider\./)) {
    const provider = file.text(name);
    if (provider === null) continue;
    const kind = PROVIDER.exec(provider)?.[1];
    if (kind === undefined)
      file.problems.push(`${name}: Java classes cannot be loaded: use sasl, x509, digest or ip ACLs instead`);
    if (kind === "SASL" && !hasUsers) file.warnings.push(`${name}: SASL ${NEEDS_USERS}`);
  }
}

/** The `user_NAME` options in the server's section of the JAAS file. */
function readPasswords(file: ZooProperties): Map<string, string> {
  const name = file.text("sasl.serverconfig") ?? "Server";
  const path = file.text(JAAS_FILE_PROPERTY);
  if (path === null) return new Map();
  const refuse = (problem: string): Map<string, string> =>
    file.refuse(`${JAAS_FILE_PROPERTY}=${path}: ${problem}`, new Map<string, string>());
  const text = file.readText(jaasFilePath(path));
  if (text === null) return refuse("it cannot be read: check the path and its permissions");
  const sections = parseJaasFile(text, (property) => file.text(property.replace(/^zookeeper\./, "")));
  if (typeof sections === "string") return refuse(sections);
  const entries = sections.get(name) ?? [];
  if (entries.length === 0) return refuse(`it has no section ${name}: add one with the users`);
  // ZooKeeper takes the users from any module, and Kafka's packages often name their own.
  if (entries.some(({ module }) => !/(Digest|Plain|Scram)LoginModule$/.test(module))) {
    return refuse('only DigestLoginModule is supported: list the users as user_NAME="PASSWORD"');
  }
  return new Map(entries.flatMap((entry) => [...plainUsers(entry)]));
}
