/** In hex, as `sha256sum` prints it. */
export function sha256(content: Uint8Array | string): string {
  return Bun.CryptoHasher.hash("sha256", content, "hex");
}
