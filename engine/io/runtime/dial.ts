import { loadNative } from "../../../native/native.ts";
import { connectAddress, lookup } from "../bun/tcp.ts";
import { connectFailure } from "../connect_failure.ts";
import { NetError } from "../net.ts";
import type { TcpEvents, TcpStream } from "../tcp_stream.ts";
import { dialTargets } from "./local_routes.ts";
import { watchLookup } from "./slow_lookups.ts";

/** Connects to one numeric address. */
export type ConnectAddress = (address: string, events: TcpEvents) => Promise<TcpStream>;

export type ConnectEndpoint = (address: string, port: number, events: TcpEvents) => Promise<TcpStream>;

/** The head start that an address has over the next one of the same host (RFC 8305). */
const NEXT_ADDRESS_MS = 250;

const NUMERIC_HOST = /^\d+\.\d+\.\d+\.\d+$|:/;

const pendingDials = new Set<Promise<unknown>>();

/** Bun cannot cancel a connect, and keeps the process alive until the kernel gives up after two minutes. */
export function hasPendingDials(): boolean {
  return pendingDials.size > 0;
}

/** Rejects with the system's error, such as ECONNREFUSED, if the connect fails. */
export function connectTcp(host: string, port: number, events: TcpEvents): Promise<TcpStream> {
  return dial(host, port, events, connectAddress);
}

/**
 * The common part of all system dialers. It resolves `host` for every connection, and rejects with ECONNREFUSED only if
 * every address of the host has really refused.
 */
export async function dial(
  host: string,
  advertisedPort: number,
  events: TcpEvents,
  connect: ConnectEndpoint,
): Promise<TcpStream> {
  const { addresses, port } = await dialTargets({ host, port: advertisedPort }, (name) => resolveFor(events, name));
  return dialFirst(addresses, events, (address, own) =>
    tracked(connect(address, port, own)).catch(async (error: unknown) => {
      if (error instanceof NetError || codeOf(error) !== "ECONNREFUSED") throw error;
      const code = await connectFailure(loadNative(), address, port);
      throw new NetError(code, `cannot connect to ${address} port ${port} (${code})`);
    }),
  );
}

function resolveFor(events: TcpEvents, host: string): Promise<string[]> {
  if (NUMERIC_HOST.test(host)) return Promise.resolve([host]);
  events.onLookup?.(true);
  return tracked(resolve(host)).finally(() => events.onLookup?.(false));
}

/** Tries the addresses in order, overlapping slow attempts. Only the first to connect reports to `events`. */
export async function dialFirst(
  addresses: readonly string[],
  events: TcpEvents,
  connect: ConnectAddress,
): Promise<TcpStream> {
  let winner: string | null = null;
  const attempt = async (address: string): Promise<TcpStream> => {
    const stream = await connect(address, {
      onData: (bytes) => winner === address && events.onData(bytes),
      onEnd: (error) => winner === address && events.onEnd(error),
    });
    winner ??= address;
    if (winner !== address) stream.reset();
    return stream;
  };
  const attempts: Promise<TcpStream>[] = [];
  for (const address of addresses) {
    if (winner !== null) break;
    const latest = attempt(address);
    attempts.push(latest);
    if (attempts.length === addresses.length) break;
    await settledOrSlow(Promise.race([latest, Promise.any(attempts)]));
  }
  return Promise.any(attempts).catch(({ errors }: AggregateError) => {
    const failures = errors as Error[];
    // A failed handshake, which has no code, says more than an address without a route.
    throw (
      failures.find((error) => codeOf(error) === undefined) ??
      failures.find((error) => codeOf(error) !== "ECONNREFUSED") ??
      failures[0]!
    );
  });
}

function settledOrSlow(attempt: Promise<unknown>): Promise<void> {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, NEXT_ADDRESS_MS);
    const settled = (): void => {
      clearTimeout(timer);
      resolve();
    };
    attempt.then(settled, settled);
  });
}

export async function resolve(host: string): Promise<string[]> {
  const found = await watchLookup(host, lookup(host));
  return [...new Set(found.map(({ address }) => address))];
}

function tracked<Value>(work: Promise<Value>): Promise<Value> {
  pendingDials.add(work);
  return work.finally(() => pendingDials.delete(work));
}

function codeOf(error: unknown): unknown {
  return (error as { readonly code?: unknown }).code;
}
