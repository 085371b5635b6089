import type { ShimSymbols } from "./symbols.ts";

export interface TlsMaterial {
  readonly versionMin: "TLSv1.2" | "TLSv1.3";
  readonly versionMax: "TLSv1.2" | "TLSv1.3";
  /** For TLS 1.2, as OpenSSL's cipher list. */
  readonly ciphers: string;
  /** PEM, like the certificates. */
  readonly key: string;
  readonly passphrase: string;
  readonly chain: readonly string[];
  readonly anchors: readonly string[];
  /** Clients are told the names of the anchors, to choose a certificate by. */
  readonly namesAnchors: boolean;
}

const VERSIONS = { "TLSv1.2": 0x303, "TLSv1.3": 0x304 } as const;
const VERIFY = { none: 0, requested: 1, required: 3 } as const;
const TELL = { certificate: 0, serverName: 1, verifyError: 2, error: 3 } as const;
const USUAL_BYTES = 512;

/** NativeTls: the server side of TLS by the system's OpenSSL. See tls.c. Contexts and slots go by address. */
export class NativeTls {
  readonly #c: ShimSymbols;

  private constructor(c: ShimSymbols) {
    this.#c = c;
  }

  static load(c: ShimSymbols): NativeTls | null {
    return c.mr_tls_load() === 1 ? new NativeTls(c) : null;
  }

  /** Null: OpenSSL does not take the material. */
  newContext(material: TlsMaterial): number | null {
    const { anchors, chain, ciphers, key, passphrase } = material;
    const text = (value: string) => Buffer.from(`${value}\0`);
    return this.#c.mr_tls_context(
      VERSIONS[material.versionMin], VERSIONS[material.versionMax], text(ciphers), text(key),
      text(passphrase), text(chain.join("\n")), text(anchors.join("\n")), Number(material.namesAnchors),
    ) || null;
  }

  /** Connections that use it keep it until they end. */
  freeContext(context: number): void {
    this.#c.mr_tls_context_free(context);
  }

  /** False: out of memory. */
  begin(slot: number, context: number, clientAuth: keyof typeof VERIFY): boolean {
    return this.#c.mr_tls_begin(slot, context, VERIFY[clientAuth]) === 1;
  }

  /** This and `tell` only while no shard has the slot. */
  end(slot: number): void {
    this.#c.mr_tls_end(slot);
  }

  /** The peer's certificate as DER, or a text. Null: there is none. */
  tell(slot: number, what: keyof typeof TELL, room = USUAL_BYTES): Buffer | null {
    const bytes = Buffer.alloc(room);
    const length = this.#c.mr_tls_tell(slot, TELL[what], bytes, room);
    if (length > room) return this.tell(slot, what, length);
    return length <= 0 ? null : bytes.subarray(0, length);
  }
}
