/** Tests TLS on real sockets: peer authentication and complete delivery of data. */
import { afterAll, describe, expect, test } from "bun:test";
import {
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  renameSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "node:tls";
import type { ConnectionOptions } from "node:tls";
import { loadNative } from "../../../native/native.ts";
import { Sender } from "../../../engine/server/net/sender.ts";
import { CACHED_RANGES, rangeIn } from "../../support/cached_ranges.ts";
import { DescriptorPool } from "../../../engine/io/system/disk_descriptors.ts";
import { NodeDisk } from "../../../engine/io/system/disk_node.ts";
import { SYSTEM_BUFFERS } from "../../../engine/io/net.ts";
import type { Listener, Socket, SocketHandler, TlsListening } from "../../../engine/io/net.ts";
import { HAS_FASTER_TLS } from "../../../engine/io/bun/listen.ts";
import { SystemNet } from "../../../engine/io/runtime/net_system.ts";
import { TlsIdentity } from "../../../engine/io/runtime/tls_context.ts";
import { tlsDialer } from "../../../engine/io/runtime/tls_dialer.ts";
import { readTlsSettings } from "../../../engine/core/config/tls_settings.ts";
import { ReactorSocket } from "../../../engine/io/reactor/reactor_socket.ts";
import { certificatePath, certificateText } from "../../support/certificates.ts";

const root = mkdtempSync(join(tmpdir(), "millrace-tls-"));
const listeners: Listener[] = [];
afterAll(() => {
  for (const listener of listeners) listener.stop();
  rmSync(root, { recursive: true });
});
const native = loadNative();

const SERVER = { "ssl.keystore.type": "PEM", "ssl.keystore.location": certificatePath("server") };
const TRUST = { "ssl.truststore.type": "PEM", "ssl.truststore.location": certificatePath("authority") };

function identityOf(properties: Readonly<Record<string, string>>, checksPeers = true): TlsIdentity {
  const problems: string[] = [];
  const settings = readTlsSettings((name) => properties[name] ?? null, problems);
  expect(problems).toEqual([]);
  return new TlsIdentity(settings, { checksPeers });
}

const IDLE: SocketHandler = { onData() {}, onWritable() {}, onEnd() {}, onClose() {} };

/** Responds to each client with the subject of its certificate. */
const tellSubject = (socket: Socket): SocketHandler => ({
  ...IDLE,
  onData() {
    const response = Buffer.from(socket.identity?.subject ?? "nobody");
    socket.write(response, 0, response.length);
  },
});

interface Visit {
  readonly response: string;
  readonly server: string;
  readonly version: string | null;
  readonly isReused: boolean;
}

/** Rejects if the connection ends without a response. */
function visit(port: number, options: ConnectionOptions = {}): Promise<Visit> {
  const { promise, reject, resolve } = Promise.withResolvers<Visit>();
  const peer = connect(
    { host: "127.0.0.1", port, ca: certificateText("authority"), ...options },
    () => void peer.write("hello"),
  );
  peer.on("data", (bytes) => {
    const server = String(peer.getPeerCertificate().subject?.CN);
    resolve({ response: bytes.toString(), server, version: peer.getProtocol(), isReused: peer.isSessionReused() });
    peer.destroy();
  });
  peer.on("error", reject);
  peer.on("close", () => reject(new Error("closed without an answer")));
  return promise;
}

const shown = (name: string) => ({ key: certificateText(name), cert: certificateText(name) });

const WAYS = [
  ["the runtime's TLS", "inline", HAS_FASTER_TLS ? native : loadNative("off")] as const,
  ["OpenSSL on network threads", "threads", native] as const,
  ...(HAS_FASTER_TLS ? [] : [["OpenSSL on the event loop", "inline", native] as const]),
];

describe.each(WAYS)("%s", (title, mode, build) => {
  const net = new SystemNet(build, { mode });
  const folder = mkdtempSync(join(root, mode));

  function listen(
    accept: (socket: Socket) => SocketHandler,
    clientAuth: TlsListening["clientAuth"] = "none",
    identity = identityOf({ ...SERVER, ...TRUST }, clientAuth !== "none"),
  ): number {
    const tls = { identity, clientAuth };
    const listener = net.listen({ host: "127.0.0.1", port: 0, buffers: SYSTEM_BUFFERS, tls, accept });
    listeners.push(listener);
    return listener.port;
  }

  test.skipIf(native.newReactorCalls()?.tls == null)("is the one that serves", async () => {
    const served = Promise.withResolvers<Socket>();
    await visit(
      listen((socket) => (served.resolve(socket), tellSubject(socket))),
      { servername: "localhost" },
    );
    expect((await served.promise) instanceof ReactorSocket).toBe(title.startsWith("OpenSSL"));
    expect((await served.promise).identity).toEqual({ subject: null, serverName: "localhost" });
  });

  test("every byte of files and arrays reaches a slow reader, in order, and then the end", async () => {
    const FILE_BYTES = 8 * 1024 * 1024;
    const bytes = Uint8Array.from({ length: FILE_BYTES }, (_, index) => (index * 31 + (index >>> 8)) % 251);
    const disk = new NodeDisk({ native, descriptors: new DescriptorPool(8), readOnly: false });
    const file = disk.file(join(folder, "records"));
    file.create("keep");
    file.write([bytes], 0);
    const ranges = [
      [0, 3_000_000],
      [17, 70_000],
      [1_000_000, 7_000_000],
    ] as const;
    const port = listen((socket) => {
      const sender = new Sender(socket, CACHED_RANGES, {
        onIdle: () => socket.end(),
        onBroken: (error) => {
          throw error;
        },
      });
      return {
        ...IDLE,
        onData() {
          for (const [position, length] of ranges) {
            sender.add(bytes.subarray(0, 1000));
            sender.addFile(rangeIn(file, position, length));
          }
          sender.send();
        },
        onWritable: () => sender.onWritable(),
      };
    });
    const expected = Buffer.concat(
      ranges.flatMap(([position, length]) => [bytes.subarray(0, 1000), bytes.subarray(position, position + length)]),
    );
    const received: Buffer[] = [];
    const done = Promise.withResolvers<void>();
    await Bun.connect({
      hostname: "127.0.0.1",
      port,
      tls: { ca: certificateText("authority") },
      socket: {
        handshake: (socket) => void socket.write("go"),
        data(socket, chunk) {
          received.push(chunk);
          if (received.length % 16 !== 0) return;
          socket.pause();
          setTimeout(() => socket.resume(), 2);
        },
        close: () => done.resolve(),
      },
    });
    await done.promise;
    expect(Buffer.concat(received).equals(expected)).toBe(true);
  }, 60_000);

  describe("a client's certificate", () => {
    test("is not asked for by default", async () => {
      const port = listen(tellSubject);
      expect((await visit(port, shown("client"))).response).toBe("nobody");
    });

    test("may be left out where it is requested, and must be good", async () => {
      const port = listen(tellSubject, "requested");
      expect((await visit(port)).response).toBe("nobody");
      expect((await visit(port, shown("client"))).response).toBe("CN=alice,OU=People,O=Example");
      await expect(visit(port, shown("stranger"))).rejects.toThrow();
    });

    test("is needed where it is required", async () => {
      const port = listen(tellSubject, "required");
      expect((await visit(port, shown("client"))).response).toBe("CN=alice,OU=People,O=Example");
      await expect(visit(port)).rejects.toThrow();
      await expect(visit(port, shown("stranger"))).rejects.toThrow();
      await expect(visit(port, { ...shown("client"), maxVersion: "TLSv1.2" })).resolves.toMatchObject({
        version: "TLSv1.2",
      });
    });
  });

  describe("only the trust store decides", () => {
    const P12 = { "ssl.keystore.location": certificatePath("server.p12"), "ssl.keystore.password": "secret" };
    const trusting = (name: string) => ({ "ssl.truststore.location": certificatePath(name) });
    const dial = async (port: number, properties: Record<string, string>, checksHost = true) =>
      (
        await tlsDialer(identityOf(properties), checksHost).connect("127.0.0.1", port, { onData() {}, onEnd() {} })
      ).close();

    test.each([
      ["PKCS12", P12],
      ["JKS", { ...P12, "ssl.keystore.location": certificatePath("server.jks"), "ssl.key.password": "of-the-key" }],
    ])("the CA in a %s key store vouches for no client and no server", async (_, keystore) => {
      const port = listen(tellSubject, "required", identityOf({ ...keystore, ...trusting("stranger") }));
      expect((await visit(port, shown("stranger"))).response).toBe("CN=stranger");
      await expect(visit(port, shown("client"))).rejects.toThrow();
      const open = listen(tellSubject);
      await dial(open, { ...keystore, ...TRUST });
      await expect(dial(open, { ...keystore, ...trusting("stranger") })).rejects.toThrow("not trusted");
      await expect(dial(open, keystore)).rejects.toThrow("not trusted");
    });

    test.each(["employee.p12", "employee_aes.p12", "employee_ber.p12"])(
      "the chain of the PKCS12 key store %s is still sent, in its order",
      async (name) => {
        const identity = identityOf({ ...P12, "ssl.keystore.location": certificatePath(name) });
        expect((await visit(listen(tellSubject, "none", identity))).server).toBe("employee");
      },
    );

    test.each([
      ["issuing", "employee"],
      ["client", "client"],
    ])("%s alone is an anchor for %s, and not for its root", async (anchor, peer) => {
      const port = listen(tellSubject, "required", identityOf({ ...SERVER, ...trusting(anchor) }));
      expect((await visit(port, shown(peer))).response).toStartWith("CN=");
      await expect(visit(port, shown("renewed"))).rejects.toThrow();
      const serving = (name: string) =>
        listen(tellSubject, "none", identityOf({ "ssl.keystore.location": certificatePath(name) }));
      await dial(serving(peer), trusting(anchor));
      await expect(dial(serving("renewed"), trusting(anchor))).rejects.toThrow("not trusted");
      await expect(dial(serving("elsewhere"), trusting(anchor), false)).rejects.toThrow("not trusted");
    });

    test("a pinned certificate does not outlast its expiry", async () => {
      const port = listen(tellSubject, "required", identityOf({ ...SERVER, ...trusting("expired") }));
      await expect(visit(port, shown("expired"))).rejects.toThrow();
    });
  });

  test("a cipher list without a suite of TLS 1.3 turns that version off, and skips an unknown suite", async () => {
    const suites = {
      "ssl.cipher.suites": "TLS_DHE_DSS_WITH_AES_256_GCM_SHA384,TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384",
    };
    const port = listen(tellSubject, "none", identityOf({ ...SERVER, ...suites }));
    expect((await visit(port)).version).toBe("TLSv1.2");
    await expect(visit(port, { minVersion: "TLSv1.3" })).rejects.toThrow();
  });

  test("while the key's folder cannot be read the old key stays, and a renewed trust store is picked up", async () => {
    const keys = join(folder, "keys");
    const trust = join(folder, "trust.pem");
    mkdirSync(keys);
    copyFileSync(certificatePath("server"), join(keys, "own.pem"));
    copyFileSync(certificatePath("authority"), trust);
    const identity = identityOf({ "ssl.keystore.location": join(keys, "own.pem"), "ssl.truststore.location": trust });
    const changes: (string | null)[] = [];
    identity.onChanged = (problem) => void changes.push(problem);
    const port = listen(tellSubject, "required", identity);
    // Root bypasses file permissions, but a symlink loop fails for every user.
    renameSync(keys, `${keys}.away`);
    symlinkSync(keys, keys);
    copyFileSync(certificatePath("stranger"), trust);
    while (changes.length < 1) await visit(port, shown("stranger")).catch(() => {});
    expect(changes).toEqual([expect.stringContaining("cannot be read (ELOOP)")]);
    expect(await visit(port, shown("stranger"))).toMatchObject({ server: "server", response: "CN=stranger" });
    await expect(visit(port, shown("client"))).rejects.toThrow();
    rmSync(keys);
    copyFileSync(certificatePath("renewed"), join(`${keys}.away`, "own.pem"));
    renameSync(`${keys}.away`, keys);
    while (changes.length < 2) await visit(port, shown("stranger"));
    expect((await visit(port, shown("stranger"))).server).toBe("renewed");
  }, 30_000);

  test.each(["trusted.p12", "trusted_rc2.p12", "trusted_3des.p12", "trusted_ber.p12", "trusted.jks"])(
    "Java's %s tells whose certificates are good",
    async (name) => {
      const store = { "ssl.truststore.location": certificatePath(name), "ssl.truststore.password": "secret" };
      const port = listen(tellSubject, "required", identityOf({ ...SERVER, ...store }));
      expect((await visit(port, shown("client"))).response).toBe("CN=alice,OU=People,O=Example");
      await expect(visit(port, shown("stranger"))).rejects.toThrow();
    },
  );

  test.each([
    ["required", "CN=alice,OU=People,O=Example"],
    ["none", "nobody"],
  ] as const)(
    "a client resumes his session after a quiet time, and is still known: certificates %s",
    async (clientAuth, response) => {
      let gone = Promise.withResolvers<void>();
      const port = listen(
        (socket) => ({ ...tellSubject(socket), onEnd: () => socket.close(), onClose: () => gone.resolve() }),
        clientAuth,
      );
      const quiet = async () => {
        await gone.promise;
        gone = Promise.withResolvers<void>();
        for (let turn = 0; turn < 3; turn++) await new Promise(setImmediate).then(() => Bun.gc(true));
      };
      for (const maxVersion of ["TLSv1.2", "TLSv1.3"] as const) {
        const options = { ...shown("client"), maxVersion, ca: certificateText("authority") };
        const session = await new Promise<Buffer>((resolve, reject) => {
          const peer = connect({ host: "127.0.0.1", port, ...options }, () => void peer.write("hello"));
          peer.on("session", (given: Buffer) => {
            resolve(given);
            peer.destroy();
          });
          peer.on("error", reject);
        });
        await quiet();
        const again = await visit(port, { ...options, session });
        expect(again).toMatchObject({ response, isReused: true });
        await quiet();
      }
    },
    120_000,
  );

  test("nothing reaches the handler from who speaks in the clear, and the connection ends", async () => {
    let closed = 0;
    const onData = () => {
      throw new Error("bytes that were not encrypted");
    };
    const port = listen(() => ({ ...IDLE, onData, onClose: () => void closed++ }));
    const ended = Promise.withResolvers<void>();
    await Bun.connect({
      hostname: "127.0.0.1",
      port,
      socket: {
        open: (socket) => void socket.write(new Uint8Array(100)),
        data() {},
        end: (socket) => void socket.end(),
        close: () => ended.resolve(),
      },
    });
    await ended.promise;
    expect(closed).toBe(1);
  });

  test("only the versions that are named are spoken", async () => {
    const port = listen(tellSubject, "none", identityOf({ ...SERVER, "ssl.enabled.protocols": "TLSv1.2" }));
    expect((await visit(port)).version).toBe("TLSv1.2");
    await expect(visit(port, { minVersion: "TLSv1.3" })).rejects.toThrow();
  });

  test("a new certificate is shown once its file is there, and a broken one is told of", async () => {
    const path = join(folder, "changing.pem");
    copyFileSync(certificatePath("server"), path);
    const identity = identityOf({ "ssl.keystore.type": "PEM", "ssl.keystore.location": path });
    const changes: (string | null)[] = [];
    identity.onChanged = (problem) => void changes.push(problem);
    const port = listen(tellSubject, "none", identity);
    expect((await visit(port)).server).toBe("server");
    writeFileSync(path, certificateText("renewed").slice(0, 100));
    while (changes.length < 1) expect((await visit(port)).server).toBe("server");
    copyFileSync(certificatePath("renewed"), path);
    utimesSync(path, 1, 1);
    while (changes.length < 2) await visit(port);
    expect((await visit(port)).server).toBe("renewed");
    expect(changes).toEqual([expect.stringContaining("no private key"), null]);
  }, 30_000);

  describe.each([true, false])("stores, where peers are checked: %p", (checksPeers) => {
    const one = (text: string) => text.replaceAll("\n", "");
    const key = certificateText("server").replace(/-----BEGIN CERT[\s\S]*/, "");
    const chain = certificateText("server").slice(key.length);

    test.each([
      ["PEM with a locked key", { "ssl.keystore.location": certificatePath("locked"), "ssl.key.password": "secret" }],
      ["PEM texts", { "ssl.keystore.type": "PEM", "ssl.keystore.key": key, "ssl.keystore.certificate.chain": chain }],
      [
        "PEM texts on one line",
        { "ssl.keystore.type": "PEM", "ssl.keystore.key": one(key), "ssl.keystore.certificate.chain": one(chain) },
      ],
      [
        "JKS, whose key has a password of its own",
        {
          "ssl.keystore.location": certificatePath("server.jks"),
          "ssl.keystore.password": "secret",
          "ssl.key.password": "of-the-key",
        },
      ],
      ["PKCS12", { "ssl.keystore.location": certificatePath("server.p12"), "ssl.keystore.password": "secret" }],
    ])("%s", async (_, properties) => {
      expect((await visit(listen(tellSubject, "none", identityOf(properties, checksPeers)))).server).toBe("server");
    });

    const jceks = join(folder, "store.jceks");
    writeFileSync(jceks, Buffer.from("cececece00000002", "hex"));
    const jks = join(folder, "store.jks");
    writeFileSync(jks, Buffer.from("feedfeed00000002", "hex"));
    const mixed = join(folder, "mixed.pem");
    writeFileSync(mixed, key + certificateText("renewed").replace(/^[\s\S]*?(?=-----BEGIN CERT)/, ""));

    test.each([
      [
        "no file",
        { "ssl.keystore.location": join(folder, "none") },
        /ssl.keystore.location=.*cannot be read \(ENOENT\)/,
      ],
      ["JCEKS", { "ssl.keystore.location": jceks }, /keytool -importkeystore/],
      ["a truncated JKS", { "ssl.keystore.location": jks }, /cannot be read as JKS/],
      [
        "a wrong password of JKS",
        { "ssl.keystore.location": certificatePath("server.jks"), "ssl.keystore.password": "other" },
        /password is wrong or missing/,
      ],
      [
        "a wrong password of the key in a JKS",
        {
          "ssl.keystore.location": certificatePath("server.jks"),
          "ssl.keystore.password": "secret",
          "ssl.key.password": "other",
        },
        /password is wrong or missing/,
      ],
      ["a key in the place of its path", { "ssl.keystore.location": key }, /location holds PEM text/],
      ["no key", { "ssl.keystore.location": certificatePath("authority") }, /no private key/],
      ["another key", { "ssl.keystore.location": mixed }, /does not belong/],
      [
        "a wrong password",
        { "ssl.keystore.location": certificatePath("locked"), "ssl.key.password": "other" },
        /password is wrong or missing/,
      ],
      [
        "a wrong password of PKCS12",
        { "ssl.keystore.location": certificatePath("server.p12"), "ssl.keystore.password": "other" },
        /password is wrong or missing/,
      ],
      [
        "a wrong password of a trust store",
        { ...SERVER, "ssl.truststore.location": certificatePath("trusted.p12"), "ssl.truststore.password": "other" },
        /password is wrong or missing/,
      ],
      [
        "a wrong password of a trust store in the older encryption",
        { ...SERVER, "ssl.truststore.location": certificatePath("trusted_rc2.p12"), "ssl.truststore.password": "x" },
        /password is wrong or missing/,
      ],
      [
        "certificates to trust that are none",
        { ...SERVER, "ssl.truststore.type": "PEM", "ssl.truststore.certificates": "nonsense" },
        /no certificate/,
      ],
    ])("refuses %s with one line", (_, properties, wanted) => {
      const refused = () => identityOf(properties as Record<string, string>, checksPeers);
      expect(refused).toThrow(wanted);
      expect(refused).not.toThrow(/other|\n/);
    });
  });
});
