import { keptKeysOf, saltedPassword } from "../../io/crypto/scram_keys.ts";
import type { ScramCredential } from "./sasl_exchange.ts";

type HashName = Parameters<typeof saltedPassword>[0];

/** Returns whether a stored credential has `password`. The key is derived once per credential, not per login. */
export function passwordTest(hash: HashName, password: string): (credential: ScramCredential) => boolean {
  const known = new Map<string, boolean>();
  return ({ iterations, salt, storedKey }) => {
    const key = Buffer.from(storedKey).toString("base64");
    if (!known.has(key)) {
      const derived = keptKeysOf(hash, saltedPassword(hash, password, salt, iterations));
      known.set(key, Buffer.compare(derived.storedKey, storedKey) === 0);
    }
    return known.get(key)!;
  };
}
