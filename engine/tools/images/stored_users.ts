/** SCRAM users are stored when a directory is formatted, so Bitnami's variables may have changed since. */
import { shellWords } from "../../core/base/shell_words.ts";
import type { MetadataImage } from "../../cluster/metadata/image.ts";
import { preservedScramCredential } from "../../cluster/metadata/preserved.ts";
import { SCRAM_HASHES, SCRAM_NUMBERS, keptKeysOf, saltedPassword } from "../../io/crypto/scram_keys.ts";
import { DEFAULT_PASSWORD } from "./bitnami_security.ts";
import type { ScramUser } from "./bitnami_security.ts";

const DEFAULT_NAMES = ["user", "controller_user"];

/** Returns warnings. Nothing is changed, because an operator may have set a password with `millrace configs`. */
export function storedUserWarnings(image: MetadataImage, wanted: readonly ScramUser[]): string[] {
  const command = (name: string): string =>
    `\`millrace configs --alter --entity-type users --entity-name ${shellWords([name])} ` +
    "--add-config 'SCRAM-SHA-256=[password=NEW],SCRAM-SHA-512=[password=NEW]'`";
  const outdated = new Set(wanted.filter((user) => !isStored(image, user)).map(({ name }) => name));
  // The variables may ask for that password.
  const intended = new Set(wanted.filter(({ password }) => password === DEFAULT_PASSWORD).map(({ name }) => name));
  const open = [...new Set([...DEFAULT_NAMES, ...outdated]).difference(intended)].filter((name) =>
    SCRAM_HASHES.keys().some((mechanism) => isStored(image, { name, mechanism, password: DEFAULT_PASSWORD })),
  );
  return [
    ...open.map(
      (name) =>
        `the stored SCRAM user "${name}" still has the published default password of bitnami/kafka: ` +
        `change it with ${command(name)}`,
    ),
    ...Array.from(
      outdated,
      (name) => `the password of "${name}" in the variables is not its stored SCRAM password: use ${command(name)}`,
    ),
  ];
}

function isStored(image: MetadataImage, { mechanism, name, password }: ScramUser): boolean {
  const stored = preservedScramCredential(image, SCRAM_NUMBERS.get(mechanism)!, name);
  if (!stored) return false;
  const hash = SCRAM_HASHES.get(mechanism)!;
  const { storedKey } = keptKeysOf(hash, saltedPassword(hash, password, stored.salt, stored.iterations));
  return Buffer.compare(storedKey, stored.storedKey) === 0;
}
