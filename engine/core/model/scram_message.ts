/**
 * Parsers for SCRAM messages (RFC 5802). The input is untrusted: each returns null for a malformed message.
 *
 *   client  n,,n=user,r=NONCE                    first
 *   server  r=NONCE+MORE,s=SALT,i=ITERATIONS
 *   client  c=biws,r=NONCE+MORE,p=PROOF          final
 *   server  v=SIGNATURE
 */
export interface ClientFirst {
  /** `n,,` (no channel binding), optionally with an authorization id. */
  readonly gs2Header: string;
  readonly actsFor: string;
  /** What the signatures cover. */
  readonly bare: string;
  readonly user: string;
  readonly nonce: string;
  readonly extensions: ReadonlyMap<string, string>;
}

export interface ServerFirst {
  readonly nonce: string;
  readonly salt: Uint8Array;
  readonly iterations: number;
}

export interface ClientFinal {
  /** Repeats the gs2Header. */
  readonly binding: string;
  readonly nonce: string;
  readonly proof: Uint8Array;
  /** All but the proof: what the signatures cover. */
  readonly withoutProof: string;
}

/** Printable characters but the comma. */
const NONCE = "[\\x21-\\x2b\\x2d-\\x7e]+";
const NAME = "(?=[^,])[^\\0=,]*(?:=(?:2C|3D)[^\\0=,]*)*";
const BASE64 = "(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?";
const EXTENSIONS = "(?:,[A-Za-z]+=[^\\0,]+)*";
const CLIENT_FIRST = new RegExp(`^(n,(?:a=(${NAME}))?,)(n=(${NAME}),r=(${NONCE})(${EXTENSIONS}))$`, "s");
const SERVER_FIRST = new RegExp(`^r=(${NONCE}),s=(${BASE64}),i=([1-9]\\d{0,8})${EXTENSIONS}$`, "s");
const CLIENT_FINAL = new RegExp(`^(c=(${BASE64}),r=(${NONCE})${EXTENSIONS}),p=(${BASE64})$`, "s");
const SERVER_FINAL = new RegExp(`^v=(${BASE64})${EXTENSIONS}$`, "s");

export function readClientFirst(message: Uint8Array): ClientFirst | null {
  const match = matched(CLIENT_FIRST, message);
  if (match === null) return null;
  const [, gs2Header, actsFor = "", bare, user, nonce, rest] = match;
  const extensions = new Map(
    rest!
      .split(",")
      .slice(1)
      .map((text): [string, string] => {
        const at = text.indexOf("=");
        return [text.slice(0, at), text.slice(at + 1)];
      }),
  );
  return {
    gs2Header: gs2Header!,
    actsFor: plainName(actsFor),
    bare: bare!,
    user: plainName(user!),
    nonce: nonce!,
    extensions,
  };
}

export function readServerFirst(message: Uint8Array): ServerFirst | null {
  const match = matched(SERVER_FIRST, message);
  if (match === null) return null;
  return { nonce: match[1]!, salt: Buffer.from(match[2]!, "base64"), iterations: Number(match[3]) };
}

export function readClientFinal(message: Uint8Array): ClientFinal | null {
  const match = matched(CLIENT_FINAL, message);
  if (match === null) return null;
  const [, withoutProof, binding, nonce, proof] = match;
  return {
    binding: Buffer.from(binding!, "base64").toString(),
    nonce: nonce!,
    proof: Buffer.from(proof!, "base64"),
    withoutProof: withoutProof!,
  };
}

/** The server's signature. */
export function readServerFinal(message: Uint8Array): Uint8Array | null {
  const match = matched(SERVER_FINAL, message);
  return match === null ? null : Buffer.from(match[1]!, "base64");
}

/** Escapes a user name for use in a message. */
export function escapedName(name: string): string {
  return name.replaceAll("=", "=3D").replaceAll(",", "=2C");
}

function plainName(escaped: string): string {
  return escaped.replaceAll("=2C", ",").replaceAll("=3D", "=");
}

/** Far above any real message. It bounds the parsing work that an unauthenticated client can cause. */
const MESSAGE_BYTES_MAX = 4096;

function matched(pattern: RegExp, message: Uint8Array): RegExpExecArray | null {
  if (message.length > MESSAGE_BYTES_MAX) return null;
  return pattern.exec(Buffer.from(message.buffer, message.byteOffset, message.length).toString());
}
