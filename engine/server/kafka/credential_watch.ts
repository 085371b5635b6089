/**
 * Ends an HTTP login with the credential that it was verified against. Kafka connections do not use it: as in Kafka,
 * they last until they re-authenticate.
 */
import { isSameSecret } from "../../core/base/constant_time.ts";
import type { AuthSettings } from "./authenticator.ts";

/** False once the credential has been changed or deleted. It is cheap enough to ask before every response. */
export type IsValid = () => boolean;

/** Null if the listener has no such credential. */
export function credentialStamp({ sasl }: AuthSettings, mechanism: string, user: string): Uint8Array | null {
  return sasl?.mechanisms.get(mechanism)?.stampOf(user) ?? null;
}

/** Call it before the password is verified, so that a change during the verification counts too. */
export function watchCredential(auth: AuthSettings, mechanism: string, user: string): IsValid {
  const before = credentialStamp(auth, mechanism, user);
  return () => {
    const now = credentialStamp(auth, mechanism, user);
    return before !== null && now !== null && isSameSecret(before, now);
  };
}
