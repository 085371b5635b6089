/**
 * Whether a small file was never synced before a power cut: its size may reach the device before its bytes,
 * which then read as zeros.
 */
export function isUnwritten(bytes: Uint8Array): boolean {
  return bytes.every((byte) => byte === 0);
}
