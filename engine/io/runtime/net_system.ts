import { processorShare } from "../machine_share.ts";
import { isMainThread } from "../../../native/builtins.ts";
import { NativeError } from "../../../native/errno.ts";
import type { Native } from "../../../native/native.ts";
import { formatHostAndPort, isLoopback } from "../../core/config/listener.ts";
import { UsageError } from "../../core/model/errors.ts";
import { HAS_FASTER_TLS, listenForReactor, listenPortably } from "../bun/listen.ts";
import { LeavingCount } from "../leaving.ts";
import { NetError, hasLargeTrustStore } from "../net.ts";
import type { ListenOptions, Listener, Net, TlsListening } from "../net.ts";
import { ioModeOf, threadCounts } from "../placement.ts";
import type { IoMode } from "../placement.ts";
import type { RawListener } from "../portable_socket.ts";
import { Reactor } from "../reactor/reactor.ts";
import { ReactorListener } from "../reactor/reactor_listener.ts";
import type * as ReactorStreams from "../reactor/reactor_stream.ts";
import type * as TlsAcceptors from "../reactor/tls_acceptor.ts";
import { descriptorBudget, processDescriptorLimit } from "../system/disk_descriptors.ts";
import type { Dialer, TcpEvents, TcpStream } from "../tcp_stream.ts";
import type * as Dials from "./dial.ts";
import { onRefusal } from "../../../native/refusals.ts";
import type { NativeTls } from "../../../native/tls.ts";
import type * as BorrowingStreams from "../reactor/borrowing_stream.ts";
import type * as TlsConnectors from "../reactor/tls_connector.ts";
import type { TlsServer } from "../reactor/tls_connector.ts";

/** One in so many of the descriptors for connections is for the files of responses that are on their way. */
const FILES_SHARE = 8;
/** And one in so many for connections that were closed, and whose peers have not heard of it yet. */
const LEAVING_SHARE = 16;

/** One for each native build and mode, so in a broker one. */
const REACTORS = new Map<Native, Map<IoMode, Reactor>>();

export interface SystemNetOptions {
  /** Absent: as MILLRACE_IO says. */
  readonly mode?: IoMode;
  /** Absent: those that this process may use. */
  readonly processors?: number;
}

/**
 * SystemNet: this machine's network, served by the reactor. The runtime's own sockets serve where it cannot:
 * without native code, for TLS without OpenSSL, and in a Worker, which may be terminated without closing what
 * native code has open.
 */
export class SystemNet implements Net {
  readonly connectionsMax: number;
  readonly #native: Native;
  readonly #mode: IoMode;
  readonly #processors: number;
  readonly #filesMax: number;
  readonly #leaving: LeavingCount;

  constructor(native: Native, options: SystemNetOptions = {}) {
    const budget = descriptorBudget(processDescriptorLimit());
    const leavingMax = Math.floor(budget / LEAVING_SHARE);
    this.#native = native;
    const mode = options.mode ?? ioModeOf(process.env["MILLRACE_IO"]);
    this.#mode = native.capabilities.threads ? mode : "inline";
    this.#processors = options.processors ?? processorShare();
    this.#filesMax = Math.floor(budget / FILES_SHARE);
    this.#leaving = new LeavingCount(leavingMax);
    this.connectionsMax = budget - this.#filesMax - leavingMax;
  }

  listen(options: ListenOptions): Listener {
    const listener = this.#listen(options);
    const { logger } = options;
    if (logger === undefined) return listener;
    const unsubscribe = onRefusal((message) => logger.warn(message));
    const stop = (): void => {
      unsubscribe();
      listener.stop();
    };
    return { ...listener, stop };
  }

  #listen(options: ListenOptions): Listener {
    const reactor = this.#reactor();
    const threadsNow = () => threadCounts(this.#mode, options.networkThreads?.() ?? null, this.#processors);
    const wantsOpenSsl = options.tls !== undefined &&
      (!HAS_FASTER_TLS || threadsNow().forSockets > 0 || hasLargeTrustStore(options.tls));
    const tls = reactor !== null && wantsOpenSsl ? openTls(reactor, options.tls!) : null;
    if (reactor === null || (options.tls !== undefined && tls === null)) {
      const { server, ...bound } = this.#bind(options, (host) =>
        listenPortably(this.#native, host, options, this.#leaving));
      return { ...bound, stop: () => server.stop() };
    }
    let fd = -1;
    try {
      const { server, ...bound } = this.#bind(options, (host) =>
        listenForReactor(this.#native, host, options.port));
      fd = server.fd;
      const listener = new ReactorListener({ reactor, tls, leaving: this.#leaving, threadsNow }, options, fd);
      return { ...bound, stop: () => listener.stop() };
    } catch (error) {
      tls?.stop();
      if (fd >= 0) this.#native.close(fd);
      throw error instanceof NativeError ? cannotListen(options, error.code, error) : error;
    }
  }

  /** For peers that send frames. The runtime's sockets serve where there is no reactor. */
  dialer(): Dialer {
    const reactor = this.#reactor();
    const { connectTcp, dial } = require("./dial.ts") as typeof Dials;
    const { ReactorStream } = require("../reactor/reactor_stream.ts") as typeof ReactorStreams;
    return {
      // The reactor knows no zones of IPv6 addresses.
      connect: (host, port, events) => reactor === null || host.includes("%")
        ? connectTcp(host, port, events)
        : dial(host, port, events, (address, toPort, own) => events.borrows === true
          ? borrowingStreams().connect(reactor, { address, port: toPort }, own)
          : ReactorStream.connect(reactor, address, toPort, own)),
    };
  }

  /** For a receiver that borrows. Null: there are no network threads, or OpenSSL cannot serve. */
  connectTls(address: string, port: number, server: TlsServer, events: TcpEvents): Promise<TcpStream> | null {
    const reactor = this.#reactor();
    const library = reactor === null || reactor.socketThreads === 0 ? null : openSslOf(reactor);
    if (library === null || address.includes("%")) return null;
    const tls = (require("../reactor/tls_connector.ts") as typeof TlsConnectors).tlsClientOf(library, server);
    return tls && borrowingStreams().connect(reactor!, { address, port, tls }, events);
  }

  async resolve(host: string): Promise<readonly string[]> {
    try {
      return await (require("./dial.ts") as typeof Dials).resolve(host);
    } catch {
      return [];
    }
  }

  #reactor(): Reactor | null {
    const [native, mode] = [this.#native, this.#mode];
    const byMode = REACTORS.get(native) ?? new Map<IoMode, Reactor>();
    const calls = byMode.has(mode) || !isMainThread ? null : native.newReactorCalls();
    if (calls !== null) {
      REACTORS.set(native, byMode.set(mode, new Reactor({ native, calls, mode, filesMax: this.#filesMax })));
    }
    return byMode.get(mode) ?? null;
  }

  /** Throws NetError. */
  #bind<Server extends Omit<RawListener, "stop">>(options: ListenOptions, listen: (host: string) => Server) {
    const { backlog, host, withIpv6 = false } = options;
    const wantsBoth = host === "" || (host === "0.0.0.0" && withIpv6);
    let failure: unknown;
    // A kernel without IPv6 refuses the first.
    for (const hostname of wantsBoth ? ["::", "0.0.0.0"] : [host]) {
      try {
        const server = listen(hostname);
        // Nothing is lost between processes of one machine. Where the system's choice is BBR, its timers took
        // a third of the CPU time of ten readers of 1 MiB responses (bench/load, fetch-1m-10).
        if (server.fd >= 0 && isLoopback(host)) this.#native.setReno(server.fd);
        if (server.fd >= 0 && backlog !== undefined) this.#native.setBacklog(server.fd, backlog);
        return { server, host, port: server.port, isDualStack: hostname === "::" };
      } catch (error) {
        if (error instanceof UsageError) throw error;
        failure = error;
        if (host === "" && codeOf(error) === "EADDRINUSE") break;
      }
    }
    throw cannotListen(options, codeOf(failure), failure);
  }
}

function borrowingStreams(): typeof BorrowingStreams.BorrowingStream {
  return (require("../reactor/borrowing_stream.ts") as typeof BorrowingStreams).BorrowingStream;
}

function openSslOf(reactor: Reactor): NativeTls | null {
  return process.env["MILLRACE_TLS"] === "runtime" ? null : reactor.calls.tls;
}

function openTls(reactor: Reactor, listening: TlsListening): TlsAcceptors.TlsAcceptor | null {
  const library = openSslOf(reactor);
  const { TlsAcceptor } = require("../reactor/tls_acceptor.ts") as typeof TlsAcceptors;
  return library && TlsAcceptor.open(library, listening);
}

function codeOf(error: unknown): string {
  const code = (error as { code?: unknown }).code;
  return typeof code === "string" ? code : "UNKNOWN";
}

function cannotListen({ host, port }: ListenOptions, code: string, cause: unknown): NetError {
  return new NetError(code, `cannot listen on ${formatHostAndPort(host, port)}`, cause);
}
