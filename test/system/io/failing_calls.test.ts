/** Failures in system calls, OpenSSL and socket handlers are logged, fall back where possible, and cause no crash. */
import { afterAll, describe, expect, setDefaultTimeout, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { SILENT_LOGGER } from "../../../engine/io/logger.ts";
import { SYSTEM_BUFFERS } from "../../../engine/io/net.ts";
import { loadNative } from "../../../native/native.ts";
import { certificatePath } from "../../support/certificates.ts";
import { NETS } from "../../support/nets.ts";
import { hasProgram } from "../../support/programs/process.ts";
import { importing, outputOf } from "../../support/programs/script.ts";

setDefaultTimeout(240_000);
const root = mkdtempSync(join(tmpdir(), "millrace-calls-"));
afterAll(() => rmSync(root, { recursive: true }));
const hasOpenSsl = loadNative().newReactorCalls()?.tls != null;

describe.each(NETS)("%s", (_, net) => {
  test.each(["accept", "onData", "onEnd"])("logs an exception in %s, and resets the connection", async (place) => {
    const lines: string[] = [];
    const throwIn = (here: string) => () => {
      if (here === place) throw new Error("a bug");
    };
    const listener = net.listen({
      host: "127.0.0.1",
      port: 0,
      buffers: SYSTEM_BUFFERS,
      logger: { ...SILENT_LOGGER, warn: (line) => lines.push(line) },
      accept: () => (
        throwIn("accept")(),
        { onData: throwIn("onData"), onEnd: throwIn("onEnd"), onWritable() {}, onClose() {} }
      ),
    });
    await new Promise((closed) =>
      connect(listener.port, "127.0.0.1")
        .on("error", () => {})
        .on("close", closed)
        .end("x")
        .resume(),
    );
    listener.stop();
    expect(lines).toContain("resetting a connection: Error: a bug");
  });
});

const PRELUDE = `
  import * as fs from "node:fs";
  import { once } from "node:events";
  ${importing("SystemNet", "engine/io/runtime/net_system.ts")}
  ${importing("loadNative", "native/native.ts")}
  const listen = (mode, onData, more) => new SystemNet(loadNative(), { mode }).listen({
    host: "127.0.0.1", port: 0, buffers: { sendBytes: -1, receiveBytes: -1 }, logger: { warn: (line) => console.log(line) }, ...more,
    accept: (socket) => ({ onData: (bytes) => onData(socket, bytes), onWritable() {}, onEnd() {}, onClose() {} }),
  });
  const echo = (socket, bytes) => socket.write(bytes, 0, bytes.length);
`;

test.skipIf(!hasProgram("strace") || !loadNative().capabilities.threads)(
  "files are served where sendfile, preadv2 and statx are refused",
  async () => {
    const path = join(root, "file");
    writeFileSync(path, crypto.getRandomValues(new Uint8Array(3_000_000)));
    const calls = "sendfile,preadv2,statx";
    const output = await outputOf(
      `${PRELUDE}
    ${importing("systemDisk", "engine/io/system/disk_system.ts")}
    const disk = systemDisk({ readOnly: false });
    const file = disk.file(${JSON.stringify(path)});
    disk.useThreads(() => 1);
    const { sizeBytes } = await disk.statSoon(file.path);
    const head = new Uint8Array(9);
    file.readCached(head, 0, 9, 0);
    const { port } = listen("threads", (socket) => (socket.sendFile(head, 9, file, 9, sizeBytes - 9), socket.end()), {
      logger: { warn: (line) => (console.log(line.split(":")[0]), line.includes("sendfile") && process.emit("reported")) },
    });
    const [pieces] = await Promise.all([Array.fromAsync(require("node:net").connect(port, "127.0.0.1").end("x")), once(process, "reported")]);
    console.log(Buffer.concat(pieces).equals(fs.readFileSync(file.path)));
    process.exit();
  `,
      [
        "strace",
        "-f",
        "--seccomp-bpf",
        "-o",
        "/dev/null",
        "-P",
        path,
        "-e",
        `trace=${calls}`,
        "-e",
        `inject=${calls}:error=EPERM`,
      ],
    );
    expect(output.split("\n")).toEqual([
      ...["statx", "preadv2", "sendfile"].map((call) => `the system refuses ${call} (EPERM)`),
      "true",
    ]);
  },
);

/** Scripts a client that completes a round trip through OpenSSL. In mode "load" the event loop owns its connection. */
const tlsClient = (mode: string) => `${PRELUDE}
  ${importing("TlsIdentity", "engine/io/runtime/tls_context.ts")}
  ${importing("readTlsSettings", "engine/core/config/tls_settings.ts")}
  const properties = { "ssl.keystore.type": "PEM", "ssl.keystore.location": ${JSON.stringify(certificatePath("server"))} };
  const identity = new TlsIdentity(readTlsSettings((name) => properties[name] ?? null, []), { checksPeers: false });
  process.cpuUsage = () => ({ user: 0, system: 0 });
  const { port } = listen("${mode}", echo, { tls: { identity, clientAuth: "none" }, networkThreads: () => 1 });
  const plain = require("node:net").connect({ host: "127.0.0.1", port, noDelay: true });
  // The loop turns between the two parts of each record, so that OpenSSL has to ask for more.
  const socket = new (require("node:stream").Duplex)({
    read() {},
    write: (bytes, _, done) => plain.write(bytes.subarray(0, 9), () => setImmediate(setImmediate, () => plain.write(bytes.subarray(9), done))),
  });
  plain.on("data", (bytes) => socket.push(bytes)).on("close", () => process.exit(1));
  const client = require("node:tls").connect({ socket, rejectUnauthorized: false });
  client.write("x"), await once(client, "data");
`;

test.skipIf(!hasOpenSsl)("an error that the host leaves in OpenSSL's queue ends no connection", async () => {
  expect(
    await outputOf(`${tlsClient("load")}
    const { SSL_CTX_new } = require("bun:ffi").dlopen("libssl.so.3", { SSL_CTX_new: { args: ["ptr"] } }).symbols;
    SSL_CTX_new(null);
    client.write("y"), await once(client, "data");
    console.log("served");
    process.exit();
  `),
  ).toBe("served");
});

test.skipIf(!hasOpenSsl)(
  "network threads have stopped serving before the process runs OpenSSL's exit handler",
  async () => {
    expect(
      await outputOf(`${tlsClient("threads")}
    ${importing("threadsNamed", "test/support/native/threads.ts")}
    process.on("exit", () => {
      const sleepsIn = () => fs.readFileSync("/proc/self/task/" + threadsNamed("network")[0] + "/wchan", "utf8");
      let place = null;
      while (place === null) place = /futex|poll/.exec(sleepsIn());
      console.log(place[0]);
    });
    process.exit();
  `),
    ).toBe("futex");
  },
);
