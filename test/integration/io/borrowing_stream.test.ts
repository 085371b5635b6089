/** Outgoing connections whose receivers borrow slabs, with and without TLS on the network threads. */
import { afterAll, beforeAll, describe, expect, spyOn, test } from "bun:test";
import { readTlsSettings } from "../../../engine/core/config/tls_settings.ts";
import { SYSTEM_BUFFERS } from "../../../engine/io/net.ts";
import { pooledBufferOf } from "../../../engine/io/pins.ts";
import { BorrowingStream } from "../../../engine/io/reactor/borrowing_stream.ts";
import { SystemNet } from "../../../engine/io/runtime/net_system.ts";
import { TlsIdentity } from "../../../engine/io/runtime/tls_context.ts";
import { tlsDialer } from "../../../engine/io/runtime/tls_dialer.ts";
import type { Dialer } from "../../../engine/io/tcp_stream.ts";
import { loadNative } from "../../../native/native.ts";
import { certificatePath, certificateText } from "../../support/certificates.ts";
import { until } from "../../support/programs/until.ts";

/** The TinyCC build has no threads, and leaves TLS to the runtime. */
const hasThreads = loadNative().capabilities.threads;
const withThreads = test.skipIf(!hasThreads);
const ACCEPTED = hasThreads ? /^on a thread$/ : /^on the loop$/;

const net = new SystemNet(loadNative(), { mode: "threads" });
const usualMode = process.env["MILLRACE_IO"];
let listener: { stop(): void };
beforeAll(() => {
  process.env["MILLRACE_IO"] = "threads";
  // The reactor learns from a listener how many threads it may use.
  listener = net.listen({ host: "127.0.0.1", port: 0, buffers: SYSTEM_BUFFERS, accept: () => null });
});
afterAll(() => {
  listener.stop();
  if (usualMode === undefined) delete process.env["MILLRACE_IO"];
  else process.env["MILLRACE_IO"] = usualMode;
});

function overTls(checksHost = true, own = "client"): Dialer {
  const settings: Record<string, string> = {
    "ssl.truststore.type": "PEM",
    "ssl.truststore.location": certificatePath("authority"),
    "ssl.keystore.type": "PEM",
    "ssl.keystore.location": certificatePath(own),
  };
  return tlsDialer(new TlsIdentity(readTlsSettings((key) => settings[key] ?? null, [])), checksHost);
}

/** With a certificate, the server requires one of its clients too. */
function serve(certificate: string | null, sent: Uint8Array, ends = false) {
  const received: Uint8Array[] = [];
  const pem = certificate === null ? null : certificateText(certificate);
  const ca = certificateText("authority");
  const send = (socket: Bun.Socket<Uint8Array>) => {
    if (socket.data.length === 0) return;
    socket.data = socket.data.subarray(Math.max(0, socket.write(socket.data)));
    if (socket.data.length === 0 && ends) socket.end();
  };
  const server = Bun.listen<Uint8Array>({
    hostname: "127.0.0.1",
    port: 0,
    data: sent,
    ...(pem !== null && { tls: { key: pem, cert: pem, ca, requestCert: true, rejectUnauthorized: true } }),
    socket: { open: send, drain: send, data: (_, bytes) => void received.push(bytes) },
  });
  return { port: server.port, received, [Symbol.dispose]: () => server.stop(true) };
}

async function connect(dialer: Dialer, port: number, host = "127.0.0.1") {
  const received: Uint8Array[] = [];
  const ended = Promise.withResolvers<Error | null>();
  let borrowedBytes = 0;
  const onData = (bytes: Uint8Array) => {
    if (pooledBufferOf(bytes) !== undefined) borrowedBytes += bytes.length;
    received.push(bytes.slice());
  };
  const stream = await dialer.connect(host, port, { borrows: true, onData, onEnd: ended.resolve });
  return { stream, received, ended: ended.promise, borrowedBytes: () => borrowedBytes };
}

function frameOf(length: number, fill: number): Buffer {
  const frame = Buffer.alloc(4 + length, fill);
  frame.writeInt32BE(length);
  return frame;
}

const bytesIn = (pieces: readonly Uint8Array[]) => pieces.reduce((sum, { length }) => sum + length, 0);
const FRAMES = [20, 3_000_000, 0, ...Array.from({ length: 40 }, (_, at) => at * 9_001)].map(frameOf);

describe.each([
  ["plaintext", null, () => net.dialer()],
  ["TLS", "server", () => overTls()],
])("over %s", (_, certificate, dialer) => {
  const withSlabs = certificate === null ? test : withThreads;
  withSlabs("everything arrives in order as views of slabs, and then the end", async () => {
    const sent = Buffer.concat(FRAMES);
    using server = serve(certificate, sent, true);
    const { borrowedBytes, ended, received, stream } = await connect(dialer(), server.port);
    expect(stream).toBeInstanceOf(BorrowingStream);
    expect(await ended).toBeNull();
    expect(Buffer.concat(received).equals(sent)).toBe(true);
    expect(borrowedBytes()).toBe(sent.length);
  });

  test.each([
    ["the start of a frame", frameOf(1_000_000, 1).subarray(0, 300_000)],
    ["half a length", Uint8Array.of(0, 0)],
    ["text", Buffer.from("HTTP/1.1 400 Bad Request")],
  ])("%s arrives although nothing follows", async (_, sent) => {
    using server = serve(certificate, sent);
    const { received, stream } = await connect(dialer(), server.port);
    await until("all bytes", () => bytesIn(received) === sent.length);
    expect(Buffer.concat(received).equals(sent)).toBe(true);
    stream.reset();
  });

  test("more than the kernel takes at once is sent in order", async () => {
    using server = serve(certificate, new Uint8Array(0));
    const { stream } = await connect(dialer(), server.port);
    for (const frame of FRAMES) stream.write(frame);
    expect(stream.pendingBytes).toBeGreaterThan(0);
    await stream.drained();
    await until("all bytes", () => bytesIn(server.received) === bytesIn(FRAMES));
    expect(Buffer.concat(server.received).equals(Buffer.concat(FRAMES))).toBe(true);
    stream.close();
  });

  test.each(["close", "reset"] as const)("nothing arrives after %s()", async (how) => {
    using server = serve(certificate, Buffer.concat(FRAMES));
    const { ended, received, stream } = await connect(dialer(), server.port);
    stream[how]();
    const count = received.length;
    await ended;
    await new Promise(setImmediate);
    expect(received.length).toBe(count);
  });

  test("a closed port refuses", async () => {
    const server = serve(certificate, new Uint8Array(0));
    server[Symbol.dispose]();
    expect(await connect(dialer(), server.port).catch(({ code }) => code)).toBe("ECONNREFUSED");
  });
});

test.each([
  ["server", "localhost", true, ACCEPTED],
  ["elsewhere", "localhost", true, /^its certificate is not for localhost$/],
  ["elsewhere", "127.0.0.1", true, /^its certificate is not for 127.0.0.1$/],
  ["elsewhere", "localhost", false, ACCEPTED],
  ["stranger", "localhost", true, /^its certificate is not trusted/],
  ["stranger", "localhost", false, /^its certificate is not trusted/],
  ["expired", "localhost", false, /^its certificate is not trusted \(CERT_HAS_EXPIRED/],
])("the certificate %s at %s, hostname verification %p: %p", async (certificate, host, checksHost, outcome) => {
  using server = serve(certificate, new Uint8Array(0));
  const told = await connect(overTls(checksHost), server.port, host).then(
    ({ stream }) => (stream.reset(), stream instanceof BorrowingStream ? "on a thread" : "on the loop"),
    ({ message }: Error) => message,
  );
  expect(told).toMatch(outcome);
});

describe("a fetcher over TLS", () => {
  async function connectFetcher(port: number) {
    const received: Uint8Array[] = [];
    const ended = Promise.withResolvers<Error | null>();
    using onThreads = spyOn(BorrowingStream, "connect");
    const events = { isBulk: true, onData: (bytes: Uint8Array) => void received.push(bytes), onEnd: ended.resolve };
    const stream = await overTls().connect("127.0.0.1", port, events);
    expect(await onThreads.mock.results[0]!.value).toBeInstanceOf(BorrowingStream);
    return { stream, received, ended: ended.promise };
  }

  withThreads("owns what it receives, and gets each long frame in one piece", async () => {
    using server = serve("server", Buffer.concat(FRAMES), true);
    const { ended, received } = await connectFetcher(server.port);
    await ended;
    expect(Buffer.concat(received).equals(Buffer.concat(FRAMES))).toBe(true);
    expect(received.filter((bytes) => pooledBufferOf(bytes) !== undefined)).toEqual([]);
    const longSizes = (all: Uint8Array[]) => all.map(({ length }) => length).filter((length) => length > 9_000);
    expect(longSizes(received)).toEqual(longSizes(FRAMES));
  });

  withThreads("sees the progress of a response that is still arriving", async () => {
    using server = serve("server", frameOf(1_000_000, 1).subarray(0, 300_000));
    const { received, stream } = await connectFetcher(server.port);
    await until("all bytes", () => stream.heldBytes === 300_000);
    expect(received).toEqual([]);
    stream.reset();
  });

  test("refuses an outsider with the usual reason", async () => {
    using server = serve("stranger", new Uint8Array(0));
    expect(await connectFetcher(server.port).catch(({ message }) => message)).toMatch(/is not trusted/);
  });
});
