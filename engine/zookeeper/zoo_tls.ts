/** The TLS settings of zoo.cfg, for clients and between servers. */
import type { ListenerTls } from "../core/config/listener_security.ts";
import { readTlsSettings } from "../core/config/tls_settings.ts";
import type { ZooProperties } from "./zoo_properties.ts";

export type QuorumTls = ListenerTls & { readonly verifiesHostname: boolean };

const CLIENT_AUTH: ReadonlyMap<string, ListenerTls["clientAuth"]> = new Map([
  ["need", "required"],
  ["want", "requested"],
  ["none", "none"],
]);

/** `neededBy`: the setting that turns this TLS on; null if it is off. */
export function readTls(file: ZooProperties, prefix: string, neededBy: string | null): ListenerTls {
  const zooName = (kafkaName: string): string =>
    kafkaName
      .replace("enabled.protocols", "enabledProtocols")
      .replace("cipher.suites", "ciphersuites")
      .replace(/(key|trust)store/, "$1Store")
      .replace(/^ssl/, prefix);
  const problems: string[] = [];
  const settings = readTlsSettings((name) => settingText(file, zooName(name)), problems);
  file.problems.push(...problems.map((problem) => problem.replaceAll(/\bssl\.[a-z.]+/g, zooName)));
  const clientAuth =
    CLIENT_AUTH.get(file.text(`${prefix}.clientAuth`)?.toLowerCase() ?? "need") ??
    file.refuse(`${prefix}.clientAuth: give need, want or none`, "none");
  if (neededBy !== null && settings.keystore === null) {
    file.refuse(`${neededBy} needs ${prefix}.keyStore.location`, null);
  }
  return { settings, clientAuth, mapping: (subject) => subject };
}

export function readQuorumTls(file: ZooProperties): QuorumTls | null {
  if (!file.flag("sslQuorum")) return null;
  const tls = readTls(file, "ssl.quorum", "sslQuorum");
  // Each server is also a client of the others, so it needs a trust store whatever clientAuth says.
  if (tls.settings.truststore === null) file.refuse("sslQuorum needs ssl.quorum.trustStore.location", null);
  return { ...tls, verifiesHostname: file.flag("ssl.quorum.hostnameVerification", true) };
}

/** A password may be in a file, which then takes precedence. */
function settingText(file: ZooProperties, name: string): string | null {
  const text = file.text(name);
  const path = name.endsWith(".password") ? file.text(`${name}Path`) : null;
  if (path === null) return text;
  return file.readText(path)?.replace(/\r?\n$/, "") ?? file.refuse(`${name}Path: name a readable file`, null);
}
