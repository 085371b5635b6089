/** Detects a small file not fsynced before a power loss: its size can persist without its data, leaving zeros. */
export function isUnwritten(bytes: Uint8Array): boolean {
  return bytes.every((byte) => byte === 0);
}
