import { EAGAIN, errnoName } from "../../../native/errno.ts";
import type { Endpoint, Slot } from "../../../native/reactor.ts";
import { Command, ShardEvent } from "../../../native/shard.ts";
import { addressOfBytes } from "../../core/base/ip_address.ts";
import type { LeavingCount } from "../leaving.ts";
import type { ListenOptions } from "../net.ts";
import type { ThreadCounts } from "../placement.ts";
import type { Member, Reactor } from "./reactor.ts";
import { ReactorSocket } from "./reactor_socket.ts";
import type { SocketHome } from "./reactor_socket.ts";
import type { TlsAcceptor } from "./tls_acceptor.ts";
import { logFailedAccept, logReset } from "../net.ts";
import type { Logger } from "../logger.ts";

const ACCEPTS_A_TURN = 64;
/** The listener stays readable after most accept errors, so the event loop would spin without a backoff. */
const RETRY_MS = 100;

export interface ListenerHome extends Omit<SocketHome, "hasFixedReceiveBuffer" | "logger" | "threads"> {
  readonly tls: TlsAcceptor | null;
  /** Called whenever a client connects. */
  readonly threadsNow: () => ThreadCounts;
}

/** ReactorListener: accepts connections on the loop's shard. Owner: its creator, until `stop`. */
export class ReactorListener implements Member, SocketHome {
  readonly reactor: Reactor;
  readonly leaving: LeavingCount;
  readonly tls: TlsAcceptor | null;
  readonly logger: Logger | undefined;
  threads: ThreadCounts;
  readonly #threadsNow: () => ThreadCounts;
  readonly #options: ListenOptions;
  readonly #fd: number;
  readonly #slot: Slot;
  #isStopped = false;
  /** An accept error was logged, and the backlog has not been drained since. */
  #isFailing = false;

  /** Takes over the listening socket `fd`, unless it throws NativeError. */
  constructor(home: ListenerHome, options: ListenOptions, fd: number) {
    const reactor = (this.reactor = home.reactor);
    this.leaving = home.leaving;
    this.tls = home.tls;
    this.logger = options.logger;
    this.#options = options;
    this.#fd = fd;
    this.#threadsNow = home.threadsNow;
    this.threads = this.#threadsNow();
    reactor.socketThreads = this.threads.forSockets;
    this.#slot = reactor.join(this, fd, true);
    reactor.command(reactor.loop, Command.READ, this.#slot);
  }

  get hasFixedReceiveBuffer(): boolean {
    return this.#options.buffers.receiveBytes > 0;
  }

  /** The port is free when this returns. */
  stop(): void {
    if (this.#isStopped) return;
    this.#isStopped = true;
    const { reactor } = this;
    reactor.command(reactor.loop, Command.STOP_AND_TELL, this.#slot);
    reactor.loop.shard.submit();
    reactor.native.close(this.#fd);
    reactor.letGo();
    this.tls?.stop();
  }

  onEvent(kind: ShardEvent): void {
    if (kind === ShardEvent.STOPPED) return this.reactor.leave(this.#slot, true);
    this.threads = this.#threadsNow();
    this.reactor.socketThreads = this.threads.forSockets;
    for (let count = 0; count < ACCEPTS_A_TURN && !this.#isStopped; count++) {
      const accepted = this.reactor.calls.accept(this.#fd);
      if (accepted === -EAGAIN) return void (this.#isFailing = false);
      if (typeof accepted !== "number") this.#serve(accepted.fd, accepted.local, accepted.remote);
      else if (errnoName(accepted) !== "ECONNABORTED") return this.#backOff(errnoName(accepted));
    }
  }

  onData(): void {}

  flush(): void {}

  flushed(): void {}

  #backOff(code: string): void {
    if (!this.#isFailing) logFailedAccept(this.logger, code);
    this.#isFailing = true;
    const { reactor } = this;
    reactor.command(reactor.loop, Command.STOP, this.#slot);
    setTimeout(() => {
      if (!this.#isStopped) reactor.command(reactor.loop, Command.READ, this.#slot);
    }, RETRY_MS).unref();
  }

  #serve(fd: number, local: Endpoint, remote: Endpoint): void {
    const { native } = this.reactor;
    const { isSendGrowing, receiveBytes, sendBytes } = this.#options.buffers;
    native.setNoDelay(fd, true);
    // If the kernel rejects a size it keeps its default, which affects only performance.
    if (sendBytes > 0) native.setSendBuffer(fd, sendBytes);
    if (receiveBytes > 0) native.setReceiveBuffer(fd, receiveBytes);
    const bufferUser = sendBytes > 0 && isSendGrowing === true ? { descriptor: fd, sendBytes } : null;
    const addresses = {
      localAddress: addressText(local.ip),
      localPort: local.port,
      remoteAddress: addressText(remote.ip),
      remotePort: remote.port,
    };
    let socket: ReactorSocket | null = null;
    try {
      socket = new ReactorSocket(this, addresses, fd, bufferUser);
      socket.attach(this.#options.accept(socket));
    } catch (error) {
      if (socket !== null) return socket.fail(error);
      native.close(fd);
      logReset(this.logger, addresses.remoteAddress, error);
    }
  }
}

/** Formats an IPv4-mapped address as IPv4, and other IPv6 addresses in the short form of RFC 5952. */
function addressText(ip: Uint8Array): string {
  const text = addressOfBytes(ip);
  if (ip.length === 4) return text;
  if (text.startsWith("0:0:0:0:0:ffff:")) return addressOfBytes(ip.subarray(12));
  return new URL(`http://[${text}]`).hostname.slice(1, -1);
}
