/** Makes unusual certificates with the openssl command. */
import { execFileSync } from "node:child_process";
import { X509Certificate, sign } from "node:crypto";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pemBlock } from "../../engine/io/pki/pem.ts";
import { elementAt, partsOf } from "../../engine/core/model/der.ts";

export interface Recipe {
  /** "RSA:2048", "EC:P-256", "ED25519" ... */
  readonly key?: string;
  /** The issuer's name. Null: self-signed. */
  readonly by?: string | null;
  readonly subject?: string;
  readonly extensions?: readonly string[];
  readonly flags?: readonly string[];
  /** Changes the signed fields, which are then signed again with SHA-256. */
  readonly edit?: (fields: Buffer[]) => void;
}

function element(tag: number, ...parts: Uint8Array[]): Buffer {
  const content = Buffer.concat(parts);
  const { length } = content;
  const size = length < 128 ? [length] : length < 256 ? [0x81, length] : [0x82, length >> 8, length & 255];
  return Buffer.concat([Buffer.from([tag, ...size]), content]);
}

export const split = (der: Buffer): Buffer[] => partsOf(elementAt(der, 0)).map(({ at, end }) => der.subarray(at, end));

export function validIn(from: number, to: number): Recipe {
  const time = (year: number) => element(0x17, Buffer.from(`${String(year).slice(2)}0101000000Z`));
  return { edit: (fields) => void (fields[4] = element(0x30, time(from), time(to))) };
}

export class CertificateMint {
  readonly #folder: string;

  constructor(folder: string) {
    this.#folder = folder;
  }

  /** Returns the path of the file that holds the key and the certificate. */
  path(name: string): string {
    return join(this.#folder, `${name}.pem`);
  }

  certificate(name: string): string {
    const text = readFileSync(this.path(name), "latin1");
    return text.slice(text.indexOf("-----BEGIN CERTIFICATE"));
  }

  make(name: string, recipe: Recipe): void {
    const { by = "ca", edit, extensions = [], flags = [], key = "EC:P-256", subject = `/CN=${name}` } = recipe;
    const [algorithm, size] = key.split(":") as [string, string?];
    // RSA keys are slow to make, and so are shared.
    const keyPath = join(this.#folder, `${algorithm === "RSA" ? size : name}.key`);
    const option =
      size === undefined ? [] : ["-pkeyopt", `${algorithm === "EC" ? "ec_paramgen_curve" : "rsa_keygen_bits"}:${size}`];
    let pem = execFileSync(
      "openssl",
      [
        "req",
        "-x509",
        "-config",
        "/dev/null",
        "-subj",
        subject,
        ...flags,
        ...(existsSync(keyPath)
          ? ["-key", keyPath]
          : ["-newkey", algorithm.toLowerCase(), ...option, "-nodes", "-keyout", keyPath]),
        ...(by === null ? [] : ["-CA", this.path(by), "-CAkey", this.path(by)]),
        ...["subjectKeyIdentifier=hash", ...extensions].flatMap((extension) => ["-addext", extension]),
      ],
      { encoding: "latin1", stdio: "pipe" },
    );
    if (edit !== undefined) {
      const [original, signatureAlgorithm] = split(new X509Certificate(pem).raw);
      const fields = split(original!);
      edit(fields);
      const signed = element(0x30, ...fields);
      const signature = sign("sha256", signed, readFileSync(by === null ? keyPath : this.path(by)));
      pem = pemBlock(
        "CERTIFICATE",
        element(0x30, signed, signatureAlgorithm!, element(3, Buffer.of(0), signature)).toString("base64"),
      );
    }
    writeFileSync(this.path(name), readFileSync(keyPath, "latin1") + pem);
  }
}
