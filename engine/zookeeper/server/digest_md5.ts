/** The server's side of SASL DIGEST-MD5 (RFC 2831), without integrity or privacy, as ZooKeeper offers it. */
import { md5 } from "../../io/crypto/old_hashes.ts";
import { isSameSecret } from "../../core/base/constant_time.ts";

const REALM = "zk-sasl-md5";
const RESPONSE_BYTES_MAX = 4096;

export function digestChallenge(nonce: string): Uint8Array {
  return Buffer.from(`realm="${REALM}",nonce="${nonce}",qop="auth",charset=utf-8,algorithm=md5-sess`);
}

/** `proof` shows the client that the server knows the password, too. Returns null if authentication fails. */
export function checkDigestResponse(
  token: Uint8Array,
  nonce: string,
  passwords: ReadonlyMap<string, string>,
): { readonly user: string; readonly proof: Uint8Array } | null {
  if (token.length > RESPONSE_BYTES_MAX) return null;
  const pairs = Buffer.from(token)
    .toString()
    .matchAll(/([\w-]+)=(?:"((?:[^"\\]|\\.)*)"|([^,]*))/g);
  const given = Object.fromEntries(
    pairs.map(([, name, quoted, bare]) => [name!.toLowerCase(), quoted?.replaceAll(/\\(.)/g, "$1") ?? bare!.trim()]),
  );
  const { authzid, cnonce = "", nc, qop = "auth", realm = "", response = "", username: user = "" } = given;
  const password = passwords.get(user);
  if (given["nonce"] !== nonce || nc !== "00000001" || qop !== "auth") return null;
  const secret = md5(Buffer.concat([user, ":", realm, ":", password ?? ""].map(latin1IfPossible)));
  // As in ZooKeeper, an authorization id enters the digest but never changes who the client is.
  const rest = `:${nonce}:${cnonce}${authzid === undefined ? "" : `:${authzid}`}`;
  const session = hexMd5(Buffer.concat([secret, Buffer.from(rest)]));
  const valueFor = (method: string): string =>
    hexMd5(`${session}:${nonce}:${nc}:${cnonce}:${qop}:${hexMd5(`${method}:${given["digest-uri"]}`)}`);
  const isRight = isSameSecret(Buffer.from(valueFor("AUTHENTICATE")), Buffer.from(response));
  return isRight && password !== undefined ? { user, proof: Buffer.from(`rspauth=${valueFor("")}`) } : null;
}

function latin1IfPossible(text: string): Buffer {
  return Buffer.from(text, /[\u0100-\uffff]/.test(text) ? "utf8" : "latin1");
}

function hexMd5(message: string | Uint8Array): string {
  return md5(message).toString("hex");
}
