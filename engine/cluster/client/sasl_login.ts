import { isSameSecret } from "../../core/base/constant_time.ts";
import { hmac, secretBytes } from "../../io/crypto/hmac.ts";
import {
  SCRAM_HASHES,
  SCRAM_ITERATIONS_MIN,
  clientKeyOf,
  maskedKey,
  saltedPassword,
  serverKeyOf,
  storedKeyOf,
} from "../../io/crypto/scram_keys.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { MechanismName } from "../../core/config/listener_security.ts";
import { escapedName, readServerFinal, readServerFirst } from "../../core/model/scram_message.ts";
import type { TokenSource } from "./token_source.ts";

export type Credentials = PasswordCredentials | TokenCredentials;

interface PasswordCredentials {
  readonly mechanism: MechanismName;
  readonly user: string;
  readonly password: string;
  /** User and password are id and HMAC of a delegation token. */
  readonly isToken?: boolean;
}

interface TokenCredentials {
  readonly mechanism: "OAUTHBEARER";
  readonly token: TokenSource;
}

/** Sends one SASL token and returns the response. Rejects if the server refuses it. */
type SendToken = (token: Uint8Array) => Promise<Uint8Array>;

/** Computes SCRAM's salted password. */
export type DeriveKey = (...inputs: Parameters<typeof saltedPassword>) => Uint8Array | Promise<Uint8Array>;

/** Throws when the server cannot prove that it knows the password, too. */
export async function logIn(
  credentials: Credentials,
  send: SendToken,
  derive: DeriveKey = saltedPassword,
): Promise<void> {
  if (credentials.mechanism === "OAUTHBEARER") return sendToken(await credentials.token(), send);
  const { isToken = false, mechanism, password, user } = credentials;
  if (mechanism === "PLAIN") {
    await send(Buffer.from(`\0${user}\0${password}`));
    return;
  }
  const hash = SCRAM_HASHES.get(mechanism)!;
  const nonce = Buffer.from(secretBytes(24)).toString("base64");
  const bare = `n=${escapedName(user)},r=${nonce}${isToken ? ",tokenauth=true" : ""}`;
  const serverFirst = Buffer.from(await send(Buffer.from(`n,,${bare}`)));
  const first = readServerFirst(serverFirst);
  const isGood =
    first !== null &&
    first.nonce.startsWith(nonce) &&
    first.nonce.length > nonce.length &&
    first.iterations >= SCRAM_ITERATIONS_MIN &&
    first.iterations <= ITERATIONS_MAX;
  if (!isGood) throw loginFailed("the broker's SASL response is not a valid SCRAM message");
  const salted = await derive(hash, password, first.salt, first.iterations);
  const clientKey = clientKeyOf(hash, salted);
  const withoutProof = `c=biws,r=${first.nonce}`;
  const exchange = `${bare},${serverFirst.toString()},${withoutProof}`;
  const proof = maskedKey(hash, storedKeyOf(hash, clientKey), exchange, clientKey);
  const clientFinal = `${withoutProof},p=${Buffer.from(proof).toString("base64")}`;
  const final = readServerFinal(await send(Buffer.from(clientFinal)));
  const expected = hmac(hash, serverKeyOf(hash, salted), exchange);
  if (final === null || !isSameSecret(final, expected)) {
    throw loginFailed("the broker's SCRAM signature is wrong: it does not know this user's password");
  }
}

function loginFailed(reason: string): KafkaError {
  return new KafkaError(ErrorCode.SASL_AUTHENTICATION_FAILED, reason);
}

/** RFC 7628: the server rejects a token with JSON, and sends the error once the client replies with one byte. */
async function sendToken(token: string, send: SendToken): Promise<void> {
  const response = await send(Buffer.from(`n,,\x01auth=Bearer ${token}\x01\x01`));
  if (response.length > 0) await send(Buffer.from([1]));
}

/** Limits the CPU time that an unauthenticated server can demand of this process. */
const ITERATIONS_MAX = 1_000_000;
