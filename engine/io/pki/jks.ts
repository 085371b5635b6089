/** Key stores and trust stores in Java's own format. Both functions throw RangeError for a bad store. */

/** An entry of a store as PEM text: a trusted certificate, or a private key with its chain. */
interface Entry {
  readonly ca?: string;
  readonly key?: string;
  readonly cert?: string;
}

/** The package has no type declarations. */
interface JksPackage {
  toPem(store: Buffer, password: string, keyPassword: string): Record<string, Entry>;
  parseJks(store: Buffer): { cert?: { value: Buffer }; chain?: { value: Buffer }[] }[];
}

const JKS_MAGIC = 0xfeedfeed;

export function isJks(store: Buffer): boolean {
  return store.length >= 4 && store.readUInt32BE(0) === JKS_MAGIC;
}

/** The first private key with its chain, as PEM text; empty if the store has none. */
export function keyOfJks(store: Buffer, password: string, keyPassword: string): string {
  const entries = Object.values(read((jks) => jks.toPem(store, password, keyPassword)));
  const entry = entries.find(({ key }) => key !== undefined);
  return entry === undefined ? "" : `${entry.key}\n${entry.cert}`;
}

/** Like Java, trusts the certificate entries and each key entry's own certificate, but not its issuers. */
export function trustedOfJks(store: Buffer): Uint8Array[] {
  return read((jks) => jks.parseJks(store)).flatMap(({ cert, chain }) => (cert ?? chain?.[0])?.value ?? []);
}

function read<Result>(use: (jks: JksPackage) => Result): Result {
  const jks = require("jks-js") as JksPackage;
  try {
    return use(jks);
  } catch (error) {
    const isPassword = /Password verification|Cannot recover key/.test(String(error));
    const reason = isPassword ? "the password is wrong or missing" : "it cannot be read as JKS";
    throw new RangeError(reason, { cause: error });
  }
}
