/** The loads of suites/streams.ts. Each checks what it gets. */
import { join } from "node:path";
import { quantile } from "../../engine/tools/bench/statistics.ts";
import { mustRun } from "../../test/support/programs/process.ts";
import { processCpuSeconds } from "../load/machine.ts";
import { PATH } from "./servers.ts";
import type { StreamServer } from "./servers.ts";

const CONNECTIONS = 256;
const BODY = "x".repeat(256);
const BYTES = { "content-type": "application/octet-stream" };
const TEXT = { "content-type": "text/plain" };
const EVENT_PAUSE_MS = 20;
const EVENT_MS_MAX = 30_000;

export function urlOf({ port }: StreamServer, key: string): string {
  return `http://127.0.0.1:${port}${PATH}/${key}`;
}

export async function send(url: string, init: RequestInit = {}): Promise<Response> {
  const response = await fetch(url, init);
  if (response.ok) return response;
  throw new Error(`${init.method ?? "GET"} ${url}: ${response.status} ${await response.text()}`);
}

async function inParallel(count: number, work: (at: number) => Promise<unknown>): Promise<void> {
  let next = 0;
  const take = async (): Promise<void> => {
    while (next < count) await work(next++);
  };
  await Promise.all(Array.from({ length: CONNECTIONS }, take));
}

/** Each begins with one message. */
export function createStreams(server: StreamServer, prefix: string, count: number): Promise<void> {
  return inParallel(count, async (at) => {
    await (await send(urlOf(server, prefix + at), { method: "PUT", headers: BYTES, body: BODY })).arrayBuffer();
    if (at % 200_000 === 199_999) console.error(`    ${at + 1} streams`);
  });
}

/** Resolves to appends a second, and the server's microseconds of CPU time for each. */
export async function appendLoad(server: StreamServer, prefix: string, count: number, seconds: number) {
  const script = ["--script", join(import.meta.dir, "append.lua"), `http://127.0.0.1:${server.port}`];
  const load = ["--threads", "1", "--connections", `${CONNECTIONS}`, "--duration", `${seconds}`, "--timeout", "30"];
  const cpuBefore = processCpuSeconds(server.pid);
  const command = ["wrk", ...load, ...script, "--", `${PATH}/${prefix}`, `${count}`, `${BODY.length}`];
  const { stdout } = await mustRun(command, { timeoutMs: 1_000 * seconds + 60_000 });
  const [done, us, failed] = /result (\d+) (\d+) (\d+)/.exec(stdout)!.slice(1).map(Number) as [number, number, number];
  if (failed > 0) throw new Error(`${failed} appends have failed: ${stdout}`);
  return [(1e6 * done) / us, (1e6 * (processCpuSeconds(server.pid) - cpuBefore)) / done];
}

/** Resolves to the p50 and p99 of the milliseconds from the start of an append until a follower has it. */
export async function fanOut(server: StreamServer, key: string, followers: number, appends: number) {
  await send(urlOf(server, key), { method: "PUT", headers: TEXT });
  const latencies: number[] = [];
  let round = {
    marker: Buffer.from("streamNextOffset"),
    startMs: 0,
    left: followers,
    ...Promise.withResolvers<void>(),
  };
  const arrived = (): Promise<unknown> =>
    Promise.race([round.promise, Bun.sleep(EVENT_MS_MAX).then(() => Promise.reject(new Error("an event is lost")))]);
  const socket: Bun.SocketHandler = {
    open: (opened) => void opened.write(`GET ${PATH}/${key}?offset=now&live=sse HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n`),
    data(_, bytes) {
      if (!bytes.includes(round.marker)) return;
      latencies.push(performance.now() - round.startMs);
      if (--round.left === 0) round.resolve();
    },
  };
  const sockets = await Array.fromAsync({ length: followers }, () =>
    Bun.connect({ hostname: "127.0.0.1", port: server.port, socket }),
  );
  await arrived();
  latencies.length = 0;
  for (let at = 0; at < appends; at++) {
    await Bun.sleep(EVENT_PAUSE_MS);
    const text = `message ${at};`;
    round = { marker: Buffer.from(text), startMs: performance.now(), left: followers, ...Promise.withResolvers() };
    await send(urlOf(server, key), { method: "POST", headers: TEXT, body: text.padEnd(BODY.length, "x") });
    await arrived();
  }
  for (const each of sockets) each.terminate();
  return [quantile(latencies, 0.5), quantile(latencies, 0.99)];
}

export async function fillStream(server: StreamServer, key: string, count: number, bytes: number): Promise<void> {
  await send(urlOf(server, key), { method: "PUT", headers: BYTES });
  const body = "x".repeat(bytes);
  await inParallel(count, () => send(urlOf(server, key), { method: "POST", headers: BYTES, body }));
}

/** Resolves to MB/s. */
export async function catchUp(server: StreamServer, key: string, wantedBytes: number): Promise<number> {
  const startMs = performance.now();
  let bytes = 0;
  for (let offset = "-1", isDone = false; !isDone;) {
    const { body, headers } = await send(`${urlOf(server, key)}?offset=${offset}`);
    for await (const chunk of body!) bytes += (chunk as Uint8Array).length;
    [offset, isDone] = [headers.get("stream-next-offset")!, headers.has("stream-up-to-date")];
  }
  if (bytes !== wantedBytes) throw new Error(`${key} has ${bytes} bytes, not ${wantedBytes}`);
  return bytes / 1_000 / (performance.now() - startMs);
}
