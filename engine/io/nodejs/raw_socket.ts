import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import type { PortableSocket, RawCertificate, RawSocket } from "../portable_socket.ts";

/** node:net accepts any write in full and retains the array, so this bounds the bytes copied at a time. */
const QUEUED_BYTES_MAX = 256 * 1024;

/** Exposes the verification result of a server socket that tls.Server did not create. */
interface Verifying {
  readonly ssl?: { verifyError?(): Error | null };
}

/** A socket of node:net or node:tls, for a PortableSocket. */
export class NodeRawSocket implements RawSocket {
  readonly #socket: Socket;
  #owner: PortableSocket | null = null;
  #owesWritable = false;

  constructor(socket: Socket) {
    this.#socket = socket;
  }

  attach(owner: PortableSocket): void {
    this.#owner = owner;
    this.#socket
      .on("data", (bytes: Buffer) => this.#dispatch(() => this.#owner?.received(bytes)))
      .on("end", () => this.#dispatch(() => this.#owner?.peerEnded()))
      .on("error", () => this.terminate())
      .on("close", () => this.#closed());
  }

  get authorized(): boolean {
    return (this.#socket as Verifying).ssl?.verifyError?.() === null;
  }

  write(bytes: Uint8Array, start: number, length: number): number {
    if (!this.#socket.writable) return -1;
    const taken = this.#socket.writableLength < QUEUED_BYTES_MAX ? Math.min(length, QUEUED_BYTES_MAX) : 0;
    if (taken < length) this.#owesWritable = true;
    if (taken > 0) this.#socket.write(Buffer.from(bytes.subarray(start, start + taken)), this.#written);
    return taken;
  }

  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }

  unref(): void {
    this.#socket.unref();
  }

  shutdown(): void {
    this.#socket.end();
  }

  end(): void {
    this.#socket.destroySoon();
  }

  terminate(): void {
    this.#socket.destroy();
    this.#closed();
  }

  getPeerCertificate(isAbbreviated: boolean): RawCertificate | null {
    return (this.#socket as TLSSocket).getPeerCertificate(!isAbbreviated);
  }

  getPeerX509Certificate(): RawCertificate | undefined {
    return (this.#socket as TLSSocket).getPeerX509Certificate();
  }

  getServername(): string | undefined {
    return (this.#socket as TLSSocket).servername || undefined;
  }

  readonly #written = (): void => {
    if (!this.#owesWritable || this.#socket.writableLength > 0) return;
    this.#owesWritable = false;
    this.#dispatch(() => this.#owner?.handler?.onWritable());
  };

  /** As under Bun, a handler's exception ends its connection and not the process. */
  #dispatch(event: () => void): void {
    try {
      event();
    } catch (error) {
      this.#owner?.fail(error);
    }
  }

  #closed(): void {
    const owner = this.#owner;
    this.#owner = null;
    owner?.closed();
  }
}
