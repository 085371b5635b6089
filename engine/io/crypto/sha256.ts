import { digest } from "../../../native/builtins.ts";

/** In hex, as `sha256sum` prints it. */
export function sha256(content: Uint8Array | string): string {
  return digest("sha256", content).toString("hex");
}
