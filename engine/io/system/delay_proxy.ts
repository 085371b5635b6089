/** A TCP proxy on loopback that adds a round trip. It has its own thread, so a busy load generator adds no delay. */
import { once } from "node:events";
import type * as Net from "node:net";
import { Worker } from "node:worker_threads";
import type * as Threads from "node:worker_threads";

export interface Route {
  readonly from: number;
  readonly to: number;
}

export interface DelayProxy {
  /** Applies to the bytes that arrive from now on. */
  setRoundTrip(rttMs: number): void;
  stop(): Promise<void>;
}

interface Setup {
  readonly routes: readonly Route[];
  readonly host: string;
  readonly delayMs: number;
  /** For each direction of a connection. */
  readonly queuedBytesMax: number;
}

const READY_MS_MAX = 60_000;
const QUEUED_BYTES_MAX = 32 * 2 ** 20;

/** The proxy listens on `host` and connects from it. Its targets are on 127.0.0.1. */
export async function startDelayProxy(
  routes: readonly Route[],
  rttMs: number,
  host = "127.0.0.1",
): Promise<DelayProxy> {
  const workerData: Setup = { routes, host, delayMs: rttMs / 2, queuedBytesMax: QUEUED_BYTES_MAX };
  const source = `(${serve.toString()})(require("node:net"), require("node:worker_threads"))`;
  const worker = new Worker(source, { eval: true, workerData });
  const stop = async (): Promise<void> => void (await worker.terminate());
  try {
    await once(worker, "message", { signal: AbortSignal.timeout(READY_MS_MAX) });
  } catch (error) {
    await stop();
    throw error;
  }
  return { setRoundTrip: (ms) => worker.postMessage(ms / 2), stop };
}

/** Runs from its source text, which works in a bundle and in the single executable. So it may use no outer name. */
function serve(net: typeof Net, threads: typeof Threads): void {
  const { host, queuedBytesMax, routes } = threads.workerData as Setup;
  let { delayMs } = threads.workerData as Setup;
  threads.parentPort!.on("message", (ms: number) => (delayMs = ms));

  function forward(source: Net.Socket, target: Net.Socket): void {
    const queue: { readonly dueMs: number; readonly bytes: Buffer | null }[] = [];
    let queuedBytes = 0;
    const send = (bytes: Buffer): void => {
      target.write(bytes, () => {
        queuedBytes -= bytes.length;
        if (queuedBytes < queuedBytesMax) source.resume();
      });
    };
    const sendDue = (): void => {
      while (queue.length > 0 && queue[0]!.dueMs <= performance.now()) {
        const { bytes } = queue.shift()!;
        if (bytes === null) target.end();
        else send(bytes);
      }
      if (queue.length > 0) setTimeout(sendDue, Math.max(1, queue[0]!.dueMs - performance.now()));
    };
    const enqueue = (bytes: Buffer | null): void => {
      queuedBytes += bytes?.length ?? 0;
      if (queuedBytes >= queuedBytesMax) source.pause();
      if (queue.push({ dueMs: performance.now() + delayMs, bytes }) === 1) setTimeout(sendDue, delayMs);
    };
    source.setNoDelay(true);
    source.on("data", enqueue);
    source.on("end", () => enqueue(null));
    source.on("error", () => target.destroy());
  }

  let listening = 0;
  for (const { from, to } of routes) {
    const server = net.createServer({ allowHalfOpen: true }, (client) => {
      const broker = net.connect({ host: "127.0.0.1", port: to, localAddress: host, allowHalfOpen: true });
      forward(client, broker);
      forward(broker, client);
    });
    server.listen(from, host, () => {
      if (++listening === routes.length) threads.parentPort!.postMessage("ready");
    });
  }
}
