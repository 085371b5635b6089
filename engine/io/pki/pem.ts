/** PEM text. */
const PEM_BLOCK = /-----BEGIN ([A-Z0-9 ]+)-----([\s\S]*?)-----END \1-----/g;

/** The blocks of a PEM text with standard line breaks: a property may hold a block on one line. */
export function pemBlocks(text: string): string[] {
  return Array.from(text.matchAll(PEM_BLOCK), ([whole, type, body]) =>
    body!.includes(":") ? whole : pemBlock(type!, body!.replace(/\s+/g, "")),
  ); // old keys have headers
}

export function pemBlock(type: string, base64: string): string {
  const lines = base64.match(/.{1,64}/g) ?? [];
  return [`-----BEGIN ${type}-----`, ...lines, `-----END ${type}-----`, ""].join("\n");
}

export function pemOf(type: string, der: Uint8Array): string {
  return pemBlock(type, Buffer.from(der).toString("base64"));
}

export function isCertificate(block: string): boolean {
  return /^-----BEGIN (TRUSTED |X509 )?CERTIFICATE-/.test(block);
}

export function derOf(block: string): Uint8Array<ArrayBuffer> {
  return Buffer.from(block.replace(/-----[^-]+-----/g, ""), "base64");
}
