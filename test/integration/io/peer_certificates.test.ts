/** A changed certificate that other nodes would reject does not replace the one in use. */
import { afterEach, expect, setSystemTime, spyOn, test } from "bun:test";
import { FollowedSecurity } from "../../../engine/cluster/client/followed_security.ts";
import { parseBrokerConfig } from "../../../engine/core/config/broker_config.ts";
import type { BrokerConfig } from "../../../engine/core/config/broker_config.ts";
import type { PeerDemands } from "../../../engine/core/config/peer_certificate.ts";
import type { TlsSettings } from "../../../engine/core/config/tls_settings.ts";
import { SILENT_LOGGER } from "../../../engine/io/logger.ts";
import { makeIdentity } from "../../../engine/io/pki/certificates.ts";
import type { Identity } from "../../../engine/io/pki/certificates.ts";
import { openTlsIdentity } from "../../../engine/io/runtime/tls.ts";
import type { TlsIdentity } from "../../../engine/io/runtime/tls.ts";
import { certificatePath, certificateText } from "../../support/certificates.ts";

const DAY_MS = 86_400_000;
const DEMANDS: PeerDemands = { host: "node", isServer: true, isClient: true };

function issue(commonName: string, authority: Identity | null, host = "node", inDays = 0): Promise<Identity> {
  const hosts = authority === null ? [] : [host];
  const days = authority === null ? 1_000 : 30;
  return makeIdentity({ commonName, authority, hosts, days, nowMs: Date.now() + inDays * DAY_MS });
}

const oldCa = await issue("old CA", null);
const newCa = await issue("new CA", null);
const first = await issue("first", oldCa);
const next = await issue("next", newCa);

function settingsOf({ certificate, key }: Identity, ...trusted: Identity[]): TlsSettings {
  return {
    keystore: { location: null, password: null, pem: [key, certificate] },
    truststore: { location: null, password: null, pem: trusted.map((each) => each.certificate) },
    keyPassword: null,
    versions: ["TLSv1.3"],
    ciphers: [],
  };
}

function started(settings = settingsOf(first, oldCa), demands: PeerDemands | null = DEMANDS): TlsIdentity {
  return openTlsIdentity(settings, { peerDemands: () => demands });
}

afterEach(() => void setSystemTime());

test.each([
  ["truststore does not accept it", () => issue("new", newCa)],
  ["not valid for node", () => issue("new", oldCa, "elsewhere")],
  ["expired at", () => issue("new", oldCa, "node", -40)],
  ["not valid before", () => issue("new", oldCa, "node", 10)],
])("a certificate is refused: %s", async (fault, make) => {
  const identity = started();
  const settings = settingsOf(await make(), oldCa);
  expect(identity.faultOfChange(settings, DEMANDS)).toContain(fault);
  identity.use(settings);
  expect([identity.expiry!.subject, identity.refusal]).toEqual(["CN=first", expect.stringContaining(fault)]);
  expect(started(settings).expiry!.subject).toBe("CN=new");
  const forClients = started(undefined, null);
  forClients.use(settings);
  expect(forClients.expiry!.subject).toBe("CN=new");
});

test("a CA is rotated in three steps, each of which is refused too early", () => {
  const identity = started();
  const steps = [settingsOf(first, oldCa, newCa), settingsOf(next, oldCa, newCa), settingsOf(next, newCa)];
  expect(identity.faultOfChange(steps[1]!, DEMANDS)).toContain("first add its CA");
  expect(identity.faultOfChange(settingsOf(first, newCa), DEMANDS)).toContain("keep its CA");
  for (const step of steps) {
    expect(identity.faultOfChange(step, DEMANDS)).toBeNull();
    identity.use(step);
    expect(identity.refusal).toBeNull();
  }
  expect(identity.expiry!.subject).toBe("CN=next");
});

test("a certificate without the usage clientAuth is refused only where peers ask for it", () => {
  const [key, certificate] = certificateText("server_only").split(/(?=-----BEGIN CERT)/) as [string, string];
  const serverOnly = { key, certificate };
  const identity = started(settingsOf(first, oldCa, serverOnly));
  const settings = settingsOf(serverOnly, oldCa, serverOnly);
  expect(identity.faultOfChange(settings, DEMANDS)).toContain("lacks clientAuth");
  expect(identity.faultOfChange(settings, { ...DEMANDS, isClient: false })).toBeNull();
});

test("a check that the old certificate fails does not count", async () => {
  const identity = started(settingsOf(next, oldCa));
  identity.use(settingsOf(await issue("renewed", newCa), oldCa));
  expect(identity.expiry!.subject).toBe("CN=renewed");
});

test.each([
  ["its time has come", 10, () => issue("new", oldCa, "node", 10)],
  ["the old one has expired", 40, () => issue("new", newCa, "node", 20)],
])("a refused certificate is used when %s", async (_, days, make) => {
  const identity = started();
  identity.use(settingsOf(await make(), oldCa));
  expect(identity.expiry!.subject).toBe("CN=first");
  setSystemTime(Date.now() + days * DAY_MS);
  const laterMs = performance.now() + 1_000;
  using _now = spyOn(performance, "now").mockReturnValue(laterMs);
  expect([identity.expiry!.subject, identity.refusal]).toEqual(["CN=new", null]);
});

test("a broker keeps its client certificate for the controllers through changes of its configuration", () => {
  const configWith = (name: string): BrokerConfig =>
    parseBrokerConfig(
      new Map([
        ["process.roles", "broker"],
        ["node.id", "1"],
        ["controller.listener.names", "CONTROLLER"],
        ["controller.quorum.voters", "2@127.0.0.1:9093"],
        ["listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,CONTROLLER:SSL"],
        ["ssl.keystore.type", "PEM"],
        ["ssl.keystore.location", certificatePath(name)],
        ["ssl.truststore.type", "PEM"],
        ["ssl.truststore.location", certificatePath("authority")],
      ]),
    ).config!;
  let config = configWith("server");
  const security = new FollowedSecurity("controllers", { config, logger: SILENT_LOGGER }, () => config);
  for (let change = 0; change < 2; change++) {
    config = configWith("stranger");
    expect(security.problems()).toMatchObject([{ kind: "certificate_unfit_for_peers" }]);
  }
  config = configWith("renewed");
  expect(security.problems()).toEqual([]);
});
