/** A Worker is started from a file, so each bundle has a second one for tiered storage's transfer thread. */
import { join } from "node:path";

export const TRANSFER_ENTRY = join(import.meta.dir, "../cluster/tier/transfer/transfer_main.ts");

/** `expression` evaluates to the path of that file. */
export function withTransferEntryAt(source: string, expression: string): string {
  return source.replace('require.resolve("./transfer_main.ts")', () => expression);
}
