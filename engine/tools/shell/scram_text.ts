import { secretBytes } from "../../io/crypto/hmac.ts";
import {
  SCRAM_HASHES,
  SCRAM_ITERATIONS_MAX,
  SCRAM_ITERATIONS_MIN,
  SCRAM_NUMBERS,
  saltedPassword,
} from "../../io/crypto/scram_keys.ts";
import type { ScramUpsertion } from "../../server/security/scram_credentials.ts";
import { UsageError } from "../../core/model/errors.ts";

const SALT_BYTES = 24;

export function isScram(mechanism: string): boolean {
  return SCRAM_HASHES.has(mechanism);
}

/** Unlike `scramCredential`, it takes a password with any characters. */
export function passwordCredential(mechanism: string, name: string, password: string): ScramUpsertion {
  const salt = secretBytes(SALT_BYTES);
  const iterations = SCRAM_ITERATIONS_MIN;
  const salted = saltedPassword(SCRAM_HASHES.get(mechanism)!, password, salt, iterations);
  return { name, mechanism: SCRAM_NUMBERS.get(mechanism)!, iterations, salt, saltedPassword: salted };
}

/**
 * Builds a credential from `password=SECRET,iterations=8192`; the `format` command also passes `name=NAME`. Base64
 * `saltedpassword` and `salt` may replace the password. Errors name `flag` but never quote the text.
 */
export function scramCredential(flag: string, mechanism: string, text: string, user?: string): ScramUpsertion {
  const wrong = (advice: string) => new UsageError(`--${flag} ${mechanism}=[...]: ${advice}`);
  const options = new Map(
    text.split(",").map((pair): [string, string] => {
      const at = pair.indexOf("=");
      return [pair.slice(0, Math.max(at, 0)).trim(), pair.slice(at + 1)];
    }),
  );
  const known = [...(user === undefined ? ["name"] : []), "password", "iterations", "salt", "saltedpassword"];
  if (![...options.keys()].every((name) => known.includes(name))) {
    throw wrong(`write ${known.map((name) => `${name}=...`).join(", ")}, and no comma in a value`);
  }
  const name = user ?? options.get("name") ?? "";
  if (name === "") throw wrong("add name=NAME");
  const iterations = Number(options.get("iterations") ?? SCRAM_ITERATIONS_MIN);
  const isInRange = iterations >= SCRAM_ITERATIONS_MIN && iterations <= SCRAM_ITERATIONS_MAX;
  if (!Number.isInteger(iterations) || !isInRange) {
    throw wrong(`iterations is a number from ${SCRAM_ITERATIONS_MIN} to ${SCRAM_ITERATIONS_MAX}`);
  }
  return { name, mechanism: SCRAM_NUMBERS.get(mechanism)!, iterations, ...saltedOf(options) };

  function saltedOf(options: ReadonlyMap<string, string>) {
    const password = options.get("password") ?? "";
    const salted = options.get("saltedpassword") ?? "";
    const given = options.get("salt") ?? "";
    const salt = given === "" ? secretBytes(SALT_BYTES) : Buffer.from(given, "base64");
    if (password !== "" && salted === "") {
      const hash = SCRAM_HASHES.get(mechanism)!;
      return { salt, saltedPassword: saltedPassword(hash, password, salt, iterations) };
    }
    if (salted !== "" && password === "" && given !== "") {
      return { salt, saltedPassword: Buffer.from(salted, "base64") };
    }
    throw wrong("add password=SECRET, or saltedpassword=BASE64 with its salt=BASE64");
  }
}
