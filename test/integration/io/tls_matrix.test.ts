/** Both TLS libraries admit the same clients, and none that Apache Kafka refuses. The client is `openssl s_client`. */
import { afterAll, beforeAll, describe, expect, spyOn, test } from "bun:test";
import { execFile } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { readTlsSettings } from "../../../engine/core/config/tls_settings.ts";
import { pemBlock } from "../../../engine/io/pki/pem.ts";
import { SYSTEM_BUFFERS } from "../../../engine/io/net.ts";
import type { Listener, Socket, TlsListening } from "../../../engine/io/net.ts";
import { SystemNet } from "../../../engine/io/runtime/net_system.ts";
import { TlsIdentity } from "../../../engine/io/runtime/tls_context.ts";
import { loadNative } from "../../../native/native.ts";
import { CertificateMint, split, validIn } from "../../support/certificate_mint.ts";
import type { Recipe } from "../../support/certificate_mint.ts";

const IS_CA = "basicConstraints=critical,CA:TRUE";
const ca = (recipe: Recipe = {}): Recipe => ({ ...recipe, extensions: [IS_CA, ...(recipe.extensions ?? [])] });
const having = (...extensions: string[]): Recipe => ({ extensions });
const EXPIRED = validIn(2001, 2002);
const EXPLICIT_POLICY = "policyConstraints=requireExplicitPolicy:0";

/** The prefix i_ marks intermediates, which the client sends. The prefix r_ marks truststore entries. */
const OTHERS: Record<string, Recipe> = {
  ca: ca({ by: null, key: "RSA:2048" }),
  foreign: ca({ by: null }),
  server: { key: "RSA:2048" },
  i_ok: ca(),
  i_second: ca({ by: "i_ok" }),
  i_notca: having("basicConstraints=CA:FALSE"),
  i_nobc: {},
  i_md5: ca({ flags: ["-md5"] }),
  i_rsa512: ca({ key: "RSA:512" }),
  i_p112: ca({ key: "EC:secp112r1" }),
  i_brainpool: ca({ key: "EC:brainpoolP256r1" }),
  i_pss: ca({ key: "RSA-PSS:1024" }),
  i_eku: ca(having("extendedKeyUsage=serverAuth")),
  i_policy: ca(having(EXPLICIT_POLICY, "certificatePolicies=1.2.3.4")),
  i_names: ca(having("nameConstraints=critical,permitted;DNS:example.test")),
  i_expired: ca(EXPIRED),
  r_expired: ca({ by: null, ...EXPIRED }),
  r_md5: ca({ by: null, key: "RSA:1024", flags: ["-md5"] }),
  r_rsa512: ca({ by: null, key: "RSA:512" }),
  r_nobc: { by: null },
  r_kuonly: { by: null, ...having("keyUsage=keyCertSign") },
  r_inter: ca({ by: "foreign" }),
};
const issuedBy = (...names: string[]) => Object.fromEntries(names.map((by) => [`by_${by}`, { by }]));

const ADMITTED: Record<string, Recipe> = {
  rsa2048: { key: "RSA:2048" },
  rsa1024: { key: "RSA:1024" },
  p256: {},
  p384: { key: "EC:P-384" },
  p521: { key: "EC:P-521" },
  ed25519: { key: "ED25519" },
  sha1: { flags: ["-sha1"] },
  pss_signature: { flags: ["-sigopt", "rsa_padding_mode:pss", "-sigopt", "rsa_pss_saltlen:digest"] },
  for_clients: having("keyUsage=digitalSignature", "extendedKeyUsage=clientAuth", "nsCertType=client"),
  with_policy: { by: "i_policy", ...having("certificatePolicies=1.2.3.4") },
  pinned: { by: "foreign" },
  pinned_self: { by: null },
  nosubject: { subject: "/", ...having("subjectAltName=critical,DNS:example.test") },
  ...issuedBy("i_ok", "r_md5", "r_inter"),
};
const REFUSED: Record<string, Recipe> = {
  rsa768: { key: "RSA:768" },
  rsa512: { key: "RSA:512" },
  p224: { key: "EC:P-224" },
  k256: { key: "EC:secp256k1" },
  md5: { flags: ["-md5"] },
  sha3: { flags: ["-sha3-256"] },
  eku_server: having("extendedKeyUsage=serverAuth"),
  eku_any: having("extendedKeyUsage=anyExtendedKeyUsage"),
  ku_encipher: having("keyUsage=keyEncipherment"),
  ku_agree: having("keyUsage=keyAgreement"),
  critical: having("1.2.3.4=critical,ASN1:NULL"),
  ns_server: having("nsCertType=server"),
  expired: EXPIRED,
  future: validIn(2048, 2049),
  other_name: { by: "i_names", ...having("subjectAltName=DNS:other.test") },
  other_policy: { by: "i_policy", ...having("certificatePolicies=1.2.3.5") },
  self_signed: { by: null },
  pinned_expired: { by: null, ...EXPIRED },
  indefinite_length: {
    edit: (fields) => void (fields[5] = Buffer.concat([Buffer.of(0x30, 0x80), ...split(fields[5]!), Buffer.of(0, 0)])),
  },
  ...issuedBy(
    "foreign",
    "pinned",
    "i_notca",
    "i_nobc",
    "i_md5",
    "i_rsa512",
    "i_p112",
    "i_brainpool",
    "i_eku",
    "i_policy",
    "i_expired",
  ),
  ...issuedBy("r_expired", "r_rsa512", "r_nobc", "r_kuonly"),
};
/** The policy allows them, but Bun's library does not implement their keys: docs/reference/tls.md. */
const NEED_OPENSSL: Record<string, Recipe> = { rsapss: { key: "RSA-PSS:1024" }, ...issuedBy("i_pss") };
const ALL: Record<string, Recipe> = { ...OTHERS, ...ADMITTED, ...REFUSED, ...NEED_OPENSSL, ...issuedBy("i_second") };

const cipher = (name: string) => `-tls1_2 -cipher ${name}:@SECLEVEL=0`;
/** Omits X448, Ed448, FFDHE and SHA-1 handshake signatures, which depend on the machine's openssl.cnf. */
const HANDSHAKES: readonly (readonly [flags: string, isServed: boolean])[] = [
  ...[
    ...["AES256-GCM-SHA384", "AES128-GCM-SHA256", "AES256-SHA", "AES128-SHA"]
      .flatMap((name) => [name, `ECDHE-RSA-${name}`])
      .map(cipher),
    cipher("ECDHE-RSA-CHACHA20-POLY1305"),
    "-tls1_3 -ciphersuites TLS_CHACHA20_POLY1305_SHA256",
    "-tls1_2 -sigalgs RSA+SHA256",
    ...["X25519", "P-256", "P-384", "P-521"].map((group) => `-tls1_3 -groups ${group}`),
  ].map((flags) => [flags, true] as const),
  ...[
    "-tls1",
    "-tls1_1",
    "-tls1_3 -ciphersuites TLS_AES_128_CCM_SHA256",
    ...["ECDHE-RSA-AES256-SHA384", "ECDHE-RSA-AES128-SHA256", "AES256-SHA256", "AES128-SHA256"].map(cipher),
    ...["secp256k1", "P-224"].map((group) => `${cipher("ECDHE")} -groups ${group}`),
  ].map((flags) => [flags, false] as const),
];

const native = loadNative();
const root = mkdtempSync(join(tmpdir(), "millrace-matrix-"));
const mint = new CertificateMint(root);
const listeners: Listener[] = [];
afterAll(() => {
  for (const listener of listeners) listener.stop();
  rmSync(root, { recursive: true });
});

function bundle(name: string, certificates: readonly string[]): string {
  writeFileSync(mint.path(name), certificates.join(""));
  return mint.path(name);
}

function showing(name: string): string[] {
  const { by } = ALL[name]!;
  return ["-cert", mint.path(name), ...(by?.startsWith("i_") ? ["-cert_chain", mint.path(by)] : [])];
}

/** Connects with `openssl s_client` and resolves to its output. */
function visit(port: number, ...flags: string[]): Promise<string> {
  const usual = [
    "-connect",
    `127.0.0.1:${port}`,
    "-ign_eof",
    "-no-CAfile",
    "-no-CApath",
    "-no-CAstore",
    "-cipher",
    "ALL:@SECLEVEL=0",
  ];
  return new Promise((resolve, reject) => {
    execFile("openssl", ["s_client", ...usual, ...flags], (_, out, errors) =>
      out.includes("CONNECTED") ? resolve(out) : reject(new Error(errors)),
    )
      .stdin!.on("error", () => {})
      .end("hello");
  });
}

const SERVED = "you are served";
const isServed = async (port: number, ...flags: string[]) => (await visit(port, ...flags)).includes(SERVED);
const inBothVersions = (port: number, flags: string[]) =>
  Promise.all(["-tls1_2", "-tls1_3"].map((version) => isServed(port, version, ...flags)));

/** TLS versions differ in supported keys but not in chain validation, so only explicit key types are tried in both. */
async function verdictsOn(port: number, name: string): Promise<boolean[]> {
  return ALL[name]!.key === undefined ? [await isServed(port, ...showing(name))] : inBothVersions(port, showing(name));
}

const accept = (socket: Socket) => ({
  onData() {
    socket.write(Buffer.from(SERVED), 0, SERVED.length);
    socket.close();
  },
  onWritable() {},
  onEnd: () => socket.close(),
  onClose() {},
});

describe.skipIf(Bun.which("openssl") === null || native.newReactorCalls()?.tls == null)("TLS clients", () => {
  beforeAll(() => {
    for (const [name, recipe] of Object.entries(ALL)) mint.make(name, recipe);
    bundle(
      "trust",
      Object.keys(ALL)
        .filter((name) => /^(ca$|r_|pinned)/.test(name))
        .map((name) => mint.certificate(name)),
    );
  }, 240_000);

  describe.each(["inline", "threads"] as const)("placement %s", (mode) => {
    const refusals: string[] = [];
    let required: number;
    beforeAll(() => void (required = listen("required")));

    function listen(clientAuth: TlsListening["clientAuth"], truststore = mint.path("trust")): number {
      const properties: Record<string, string> = {
        "ssl.keystore.type": "PEM",
        "ssl.keystore.location": mint.path("server"),
        "ssl.truststore.type": "PEM",
        "ssl.truststore.location": truststore,
      };
      const identity = new TlsIdentity(
        readTlsSettings((name) => properties[name] ?? null, []),
        { checksPeers: clientAuth !== "none" },
      );
      const tls = { identity, clientAuth, onRefused: (_: string, reason: string) => refusals.push(reason) };
      listeners.push(
        new SystemNet(native, { mode }).listen({ host: "127.0.0.1", port: 0, buffers: SYSTEM_BUFFERS, tls, accept }),
      );
      return listeners.at(-1)!.port;
    }

    test.each(Object.keys({ ...ADMITTED, ...(mode === "threads" && NEED_OPENSSL) }))("admits %s", async (name) => {
      expect(await verdictsOn(required, name)).not.toContain(false);
    });

    test.each(Object.keys(REFUSED))("refuses %s", async (name) => {
      expect(await verdictsOn(required, name)).not.toContain(true);
    });

    test.each(["i_second i_ok ca", "i_ok i_second", "foreign i_second i_md5 i_ok", "by_i_second i_second i_ok"])(
      "admits a chain that is sent as %s",
      async (names) => {
        const chain = bundle(
          "chain",
          names.split(" ").map((name) => mint.certificate(name)),
        );
        expect(await isServed(listen("required"), "-cert", mint.path("by_i_second"), "-cert_chain", chain)).toBe(true);
      },
    );

    test("a strong intermediate does not cover for a weak one of the same name", async () => {
      mint.make("decoy", ca({ subject: "/CN=i_rsa512" }));
      const chain = bundle(
        "chain",
        ["decoy", "i_rsa512"].map((name) => mint.certificate(name)),
      );
      expect(await isServed(required, "-cert", mint.path("by_i_rsa512"), "-cert_chain", chain)).toBe(false);
    });

    test("an optional certificate is held to the same policy, and the refusal says why", async () => {
      const port = listen("requested");
      refusals.length = 0;
      expect([await isServed(required), await isServed(port), await isServed(port, ...showing("rsa768"))]).toEqual([
        false,
        true,
        false,
      ]);
      expect(refusals).toContain(
        "its certificate is not trusted (CN=rsa768 has a key of 768 bits: at least 1024 are required)",
      );
    });

    test("versions, ciphers and groups", async () => {
      const port = listen("none");
      const found: (readonly [string, boolean])[] = [];
      for (const [flags] of HANDSHAKES) found.push([flags, await isServed(port, ...flags.split(" "))]);
      expect(found).toEqual([...HANDSHAKES]);
    });

    test.each(["-tls1_2", "-tls1_3"])(
      "%s: a session resumes until its certificate expires, and not after a refusal",
      async (version) => {
        const good = join(root, `good-${mode}${version}`);
        const weak = join(root, `weak-${mode}${version}`);
        await visit(required, version, ...showing("by_i_ok"), "-sess_out", good);
        const resumed = await visit(required, version, "-sess_in", good);
        expect([resumed.includes("Reused,"), resumed.includes(SERVED)]).toEqual([true, true]);
        await visit(required, version, ...showing("by_i_rsa512"), "-sess_out", weak);
        // The reset may overtake the ticket.
        expect(existsSync(weak) && (await isServed(required, version, "-sess_in", weak))).toBe(false);
        using now = spyOn(Date, "now");
        now.mockReturnValue(Date.UTC(2100, 0));
        expect(await isServed(required, version, "-sess_in", good)).toBe(false);
      },
    );

    test("a truststore whose names do not fit into a handshake", async () => {
      mint.make("long", { by: null, subject: `${`/OU=${"u".repeat(60)}`.repeat(10)}/CN=XXXX` });
      const der = new X509Certificate(mint.certificate("long")).raw.toString("latin1");
      const others = Array.from({ length: 100 }, (_, index) =>
        pemBlock("CERTIFICATE", btoa(der.replaceAll("XXXX", `${1000 + index}`))),
      );
      const port = listen("required", bundle("large", [mint.certificate("ca"), ...others]));
      expect(await inBothVersions(port, showing("p256"))).toEqual([true, true]);
      expect(await isServed(port, ...showing("by_foreign"))).toBe(false);
    });
  });
});
