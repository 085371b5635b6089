import type { Slot } from "../../../native/reactor.ts";
import type { NativeTls, TlsMaterial } from "../../../native/tls.ts";
import { subjectOf } from "../../core/model/distinguished_name.ts";
import { NOT_TRUSTED, NO_HANDSHAKE } from "../net.ts";
import type { PeerIdentity, TlsListening } from "../net.ts";
import type { TlsEnd } from "./reactor_socket.ts";

/**
 * TlsAcceptor: holds a listener's OpenSSL context, rebuilds it when the keys change, and validates each handshake.
 *
 * Owner: one ReactorListener.
 */
export class TlsAcceptor implements TlsEnd {
  readonly #tls: NativeTls;
  readonly #listening: TlsListening;
  #material: TlsMaterial | null = null;
  #context: number | null = null;

  private constructor(tls: NativeTls, listening: TlsListening) {
    this.#tls = tls;
    this.#listening = listening;
  }

  /** Returns null if OpenSSL rejects the listener's keys. */
  static open(tls: NativeTls, listening: TlsListening): TlsAcceptor | null {
    const acceptor = new TlsAcceptor(tls, listening);
    return acceptor.#currentContext() === null ? null : acceptor;
  }

  begin(slot: Slot, peer: string): boolean {
    const context = this.#currentContext();
    if (context !== null && this.#tls.begin(slot.address, context, this.#listening.clientAuth)) return true;
    const reason = context === null ? "cannot use the new key store: restart this node" : "is out of memory";
    this.#listening.onRefused?.(peer, `OpenSSL ${reason}`);
    return false;
  }

  admit(slot: Slot, peer: string): PeerIdentity | null {
    const { clientAuth, identity, onRefused } = this.#listening;
    const certificate = this.#tls.tell(slot.address, "certificate");
    // The rules may have changed since the handshake began, or since a session that it resumed.
    if (certificate === null ? clientAuth === "required" : identity.trustsNobody) {
      onRefused?.(peer, NOT_TRUSTED);
      return null;
    }
    const issuers = (): Uint8Array[] => this.#tls.issuers(slot.address);
    const problem = certificate && identity.problemOf({ certificate, issuers, isVerified: true });
    if (problem !== null) {
      onRefused?.(peer, `${NOT_TRUSTED} (${problem})`);
      return null;
    }
    const serverName = this.#tls.tell(slot.address, "serverName")?.toString() ?? null;
    return { subject: certificate === null ? null : subjectOf(certificate), serverName };
  }

  /** Port probes by load balancers and controllers leave no error and are ignored. */
  tellRefusal(slot: Slot, peer: string): void {
    const verifyError = this.#tls.tell(slot.address, "verifyError");
    const error = this.errorOf(slot);
    if (error === null) return;
    const isAboutCertificate = verifyError !== null || error.includes("did not return a certificate");
    const reason = `${isAboutCertificate ? NOT_TRUSTED : NO_HANDSHAKE} (${(verifyError ?? error).toString()})`;
    this.#listening.onRefused?.(peer, reason);
  }

  /** Null also for a peer that just hung up. */
  errorOf(slot: Slot): string | null {
    const error = this.#tls.tell(slot.address, "error")?.toString();
    return error === undefined || error.includes("unexpected eof") ? null : error;
  }

  end(slot: Slot): void {
    this.#tls.end(slot.address);
  }

  /** Connections keep the context that they began with. */
  stop(): void {
    if (this.#context !== null) this.#tls.freeContext(this.#context);
    this.#context = null;
  }

  #currentContext(): number | null {
    const { material } = this.#listening.identity;
    if (material === this.#material) return this.#context;
    this.stop();
    this.#material = material;
    return (this.#context = material && this.#tls.newContext(material));
  }
}
