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
  /** Whether the server sends the anchors' names, which clients use to choose a certificate. */
  readonly namesAnchors: boolean;
}

const VERSIONS = { "TLSv1.2": 0x303, "TLSv1.3": 0x304 } as const;
const VERIFY = { none: 0, requested: 1, required: 3 } as const;
const QUERY = { serverName: 0, verifyError: 1, error: 2, certificate: 3 } as const;
const USUAL_BYTES = 512;
/** Room for struct openssl. */
const FUNCTIONS_BYTES = 4096;

/** NativeTls: TLS with the system's OpenSSL (tls.c). Contexts and slots are passed by address. */
export class NativeTls {
  readonly #c: ShimSymbols;
  readonly #functions: number;

  private constructor(c: ShimSymbols, functions: number) {
    this.#c = c;
    this.#functions = functions;
  }

  static load(c: ShimSymbols): NativeTls | null {
    const functions = c.mr_map_memory(FUNCTIONS_BYTES);
    if (functions < 0) return null;
    if (c.mr_tls_load(functions) === 1) return new NativeTls(c, functions);
    c.mr_munmap(functions, FUNCTIONS_BYTES);
    return null;
  }

  /** Returns null if OpenSSL rejects the material. */
  newContext(material: TlsMaterial): number | null {
    const { anchors, chain, ciphers, key, passphrase } = material;
    return (
      this.#c.mr_tls_context(
        (VERSIONS[material.versionMin] << 16) | VERSIONS[material.versionMax],
        text(ciphers),
        text(key),
        text(passphrase),
        text(chain.join("\n")),
        text(anchors.join("\n")),
        Number(material.namesAnchors),
        this.#functions,
      ) || null
    );
  }

  /** Open connections keep their reference to the context. */
  freeContext(context: number): void {
    this.#c.mr_tls_context_free(context, this.#functions);
  }

  /** False: out of memory. */
  begin(slot: number, context: number, clientAuth: keyof typeof VERIFY): boolean {
    return this.#c.mr_tls_begin(slot, context, VERIFY[clientAuth], this.#functions) === 1;
  }

  /** After `begin`, makes this end the client. Null skips the host check, or the SNI. False: a name is invalid. */
  connect(slot: number, verifiedHost: string | null, serverName: string | null): boolean {
    return this.#c.mr_tls_connect(slot, text(verifiedHost ?? ""), text(serverName ?? "")) === 1;
  }

  /** `end` and `tell` require that no shard is using the slot. */
  end(slot: number): void {
    this.#c.mr_tls_end(slot);
  }

  /** The peer's certificate as DER, or a text. Null: there is none. */
  tell(slot: number, what: keyof typeof QUERY): Buffer | null {
    return this.#read(slot, QUERY[what]);
  }

  /** The verified chain above the peer's certificate, as DER. Empty for a resumed session. */
  issuers(slot: number): Buffer[] {
    const issuers: Buffer[] = [];
    for (;;) {
      const next = this.#read(slot, QUERY.certificate + issuers.length + 1);
      if (next === null) return issuers;
      issuers.push(next);
    }
  }

  #read(slot: number, what: number, room = USUAL_BYTES): Buffer | null {
    const bytes = Buffer.alloc(room);
    const length = this.#c.mr_tls_tell(slot, what, bytes, room);
    if (length > room) return this.#read(slot, what, length);
    return length <= 0 ? null : bytes.subarray(0, length);
  }
}

function text(value: string): Buffer {
  return Buffer.from(`${value}\0`);
}
