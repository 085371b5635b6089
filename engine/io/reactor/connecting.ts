import { EINPROGRESS, errnoName } from "../../../native/errno.ts";
import type { Slot } from "../../../native/reactor.ts";
import { ShardEvent } from "../../../native/shard.ts";
import { addressBytes } from "../../core/base/ip_address.ts";
import { NetError } from "../net.ts";
import { Outbox } from "./outbox.ts";
import type { Member, Reactor } from "./reactor.ts";

/**
 * Connects to a numeric address, and gives the descriptor to `adopt`, which owns it unless it throws. Rejects with a
 * NetError that carries the kernel's error code.
 */
export async function connectSocket<Stream>(
  reactor: Reactor,
  address: string,
  port: number,
  adopt: (fd: number) => Stream,
): Promise<Stream> {
  const { native } = reactor;
  const ip = addressBytes(address);
  const fd = native.tcpSocket(ip);
  try {
    const result = fd < 0 ? fd : native.connectSocket(fd, ip, port);
    if (result < 0 && result !== -EINPROGRESS) throw failureOf(result);
    native.setNoDelay(fd, true);
    return await new Connecting(reactor, fd, adopt).adopted.promise;
  } catch (error) {
    if (fd >= 0) native.close(fd);
    const { code } = error as NetError;
    throw new NetError(code, `cannot connect to ${address} port ${port} (${code})`);
  }
}

/** A member of the reactor until its socket has connected or failed. */
class Connecting<Stream> implements Member {
  readonly adopted = Promise.withResolvers<Stream>();
  readonly #reactor: Reactor;
  readonly #fd: number;
  readonly #adopt: (fd: number) => Stream;
  readonly #slot: Slot;
  readonly #outbox: Outbox;
  #failure: NetError | null = null;

  constructor(reactor: Reactor, fd: number, adopt: (fd: number) => Stream) {
    this.#reactor = reactor;
    this.#fd = fd;
    this.#adopt = adopt;
    this.#slot = reactor.join(this, fd, false);
    this.#outbox = new Outbox(reactor, this.#slot);
    this.#outbox.next.addConnect();
    this.#outbox.start(reactor.loop, true);
  }

  /** SENT ends the job, also after FAILED. */
  onEvent(kind: ShardEvent, value: number): void {
    if (kind === ShardEvent.FAILED) return void (this.#failure = failureOf(value));
    this.#outbox.ended();
    try {
      if (this.#failure !== null) throw this.#failure;
      // The successor joins before this member leaves, or the reactor might close in between.
      this.adopted.resolve(this.#adopt(this.#fd));
    } catch (error) {
      this.adopted.reject(error);
    }
    this.#reactor.letGo();
    this.#reactor.leave(this.#slot, false);
  }

  onData(): void {}

  flush(): void {}

  flushed(): void {}
}

function failureOf(result: number): NetError {
  return new NetError(errnoName(result), errnoName(result));
}
