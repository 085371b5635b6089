/** Keys and certificates for tests, made by certificates/make.sh. */
import { readFileSync } from "node:fs";
import { join } from "node:path";

const FOLDER = join(import.meta.dir, "certificates");

/** Each file holds a key and its certificate, except `authority` and `issuing` (the CA that signed `employee`). */
export function certificatePath(name: string): string {
  return join(FOLDER, name.includes(".") ? name : `${name}.pem`);
}

export function certificateText(name: string): string {
  return readFileSync(certificatePath(name), "latin1");
}
