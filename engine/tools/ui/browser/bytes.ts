import { h } from "./dom.ts";

export function bytesOf(base64: string): Uint8Array<ArrayBuffer> {
  const letters = atob(base64);
  return new Uint8Array(letters.length).map((_, at) => letters.charCodeAt(at));
}

/** Returns null if the text is not base64. */
export function sizeOfBase64(text: string): number | null {
  try {
    return atob(text).length;
  } catch {
    return null;
  }
}

export function base64Of(text: string): string {
  return btoa(Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join(""));
}

/** Returns null for binary data. */
export function printableText(bytes: Uint8Array): string | null {
  const text = new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytes);
  return /[\0-\x08\x0e-\x1a\ufffd]/.test(text) ? null : text;
}

export function download(parts: BlobPart[], name: string): void {
  const href = URL.createObjectURL(new Blob(parts, { type: "application/octet-stream" }));
  h("a", { href, download: name }).click();
  URL.revokeObjectURL(href);
}
