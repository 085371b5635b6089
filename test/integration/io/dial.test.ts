/** Tests outgoing connections on real sockets: address selection, error codes and closing. */
import { describe, expect, spyOn, test } from "bun:test";
import { createServer } from "node:net";
import type { AddressInfo } from "node:net";
import { loadNative } from "../../../native/native.ts";
import { UNKNOWN_FAILURE, connectFailure } from "../../../engine/io/connect_failure.ts";
import { connectTcp, dialFirst } from "../../../engine/io/runtime/dial.ts";
import { TlsIdentity } from "../../../engine/io/runtime/tls_context.ts";
import { tlsDialer } from "../../../engine/io/runtime/tls_dialer.ts";
import { readTlsSettings } from "../../../engine/core/config/tls_settings.ts";
import type { TcpEvents, TcpStream } from "../../../engine/io/tcp_stream.ts";
import { freePorts, hasProgram, run } from "../../support/programs/process.ts";
import { certificatePath, certificateText } from "../../support/certificates.ts";
import { VERSION_LINE } from "../../support/programs/version.ts";

const DEAF: TcpEvents = { onData() {}, onEnd() {} };
const CLI = `${import.meta.dir}/../../../engine/cli/main.ts`;
const TCP = `${import.meta.dir}/../../../engine/io/runtime/dial.ts`;

function failure(code: string): Promise<never> {
  return Promise.reject(Object.assign(new Error(code), { code }));
}

test.each([
  ["reset", "ECONNRESET"],
  ["close", "FIN"],
] as const)("after %s() the peer sees %s", async (how, expected) => {
  const accepted = Promise.withResolvers<void>();
  const ended = Promise.withResolvers<unknown>();
  const server = createServer((socket) => {
    socket
      .on("error", ({ code }: NodeJS.ErrnoException) => ended.resolve(code))
      .on("end", () => ended.resolve("FIN"))
      .resume();
    accepted.resolve();
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const stream = await connectTcp("127.0.0.1", (server.address() as AddressInfo).port, DEAF);
  await accepted.promise;
  stream[how]();
  expect(await ended.promise).toBe(expected);
  server.close();
});

test("a name is resolved anew for every connection", async () => {
  using server = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data() {} } });
  using lookup = spyOn(Bun.dns, "lookup");
  lookup.mockResolvedValueOnce([{ address: "127.0.0.2", family: 4, ttl: 30 }]);
  lookup.mockResolvedValueOnce([{ address: "127.0.0.1", family: 4, ttl: 30 }]);
  await expect(connectTcp("localhost", server.port, DEAF)).rejects.toThrow("127.0.0.2");
  (await connectTcp("localhost", server.port, DEAF)).close();
});

test.each([
  ["server", "connected"],
  ["elsewhere", "its certificate is not for localhost"],
])("TLS checks the name that was dialed, not its address: certificate %s", async (name, outcome) => {
  const pem = certificateText(name);
  using server = Bun.listen({ hostname: "127.0.0.1", port: 0, tls: { key: pem, cert: pem }, socket: { data() {} } });
  const trust: Record<string, string> = {
    "ssl.truststore.type": "PEM",
    "ssl.truststore.location": certificatePath("authority"),
  };
  const dialer = tlsDialer(new TlsIdentity(readTlsSettings((key) => trust[key] ?? null, [])), true);
  const dialed = dialer.connect("localhost", server.port, DEAF).then((stream) => stream.reset());
  expect(
    await dialed.then(
      () => "connected",
      ({ message }: Error) => message,
    ),
  ).toBe(outcome);
});

describe("a host with several addresses", () => {
  test("is reached at the second while the first is silent, and a late first one is reset", async () => {
    const first = Promise.withResolvers<TcpStream>();
    const wasReset = Promise.withResolvers<void>();
    const second = {} as TcpStream;
    const connect = (address: string): Promise<TcpStream> =>
      address === "a" ? first.promise : Promise.resolve(second);
    expect(await dialFirst(["a", "b"], DEAF, connect)).toBe(second);
    first.resolve({ reset: wasReset.resolve } as TcpStream);
    await wasReset.promise;
  });

  test.each([
    [["ECONNREFUSED", "ECONNREFUSED"], "ECONNREFUSED"],
    [["ECONNREFUSED", "EHOSTUNREACH"], "EHOSTUNREACH"],
  ])("that fail with %p fails with %s", async (codes, code) => {
    await expect(dialFirst(codes, DEAF, failure)).rejects.toMatchObject({ code });
  });
});

test("a closed port refuses; without the native library only a loopback address is believed", async () => {
  const [port] = freePorts(1);
  await expect(connectTcp("127.0.0.1", port!, DEAF)).rejects.toMatchObject({ code: "ECONNREFUSED" });
  expect(await connectFailure(loadNative("off"), "127.0.0.1", port!)).toBe("ECONNREFUSED");
  expect(await connectFailure(loadNative("off"), "192.0.2.1", port!)).toBe(UNKNOWN_FAILURE); // sends nothing
});

const hasNamespaces =
  hasProgram("unshare") && hasProgram("ip") && Bun.spawnSync(["unshare", "-rn", "true"]).exitCode === 0;

describe.skipIf(!hasNamespaces || loadNative().build === "off")("in a network namespace of its own", () => {
  const inNamespace = (setUp: string, script: string) =>
    run(
      ["unshare", "-rn", "sh", "-c", `ip link set lo up && ${setUp} && exec "$0" -e "$1"`, process.execPath, script],
      { timeoutMs: 60_000 },
    );

  test("an unreachable host does not count as refusing", async () => {
    const { stdout } = await inNamespace(
      "ip route add unreachable 10.9.2.0/24",
      `
      const { connectTcp } = await import("${TCP}");
      for (const host of ["127.0.0.1", "10.9.1.2", "10.9.2.2"]) await connectTcp(host, 9, {}).catch(({ code }) => console.log(code));`,
    );
    expect(stdout.trim().split("\n")).toEqual(["ECONNREFUSED", "ENETUNREACH", "EHOSTUNREACH"]);
  });

  test("a command's process ends while a connect to a silent host is pending", async () => {
    // The loopback device drops packets for an address that is not this machine's.
    const { code, stdout } = await inNamespace(
      "ip route add 10.9.3.0/24 dev lo via 127.0.0.9",
      `
      const { connectTcp } = await import("${TCP}");
      connectTcp("10.9.3.2", 9, {}).catch(({ code }) => console.log(code));
      process.argv = ["bun", "millrace", "--version"];
      await import("${CLI}");`,
    );
    expect([code, stdout]).toEqual([0, VERSION_LINE]);
  }, 90_000);
});
