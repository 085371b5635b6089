/** Parses the XML subset in S3 responses: elements and text. Attributes are ignored. */
const ENTITIES: Readonly<Record<string, string>> = { amp: "&", lt: "<", gt: ">", quot: '"', apos: "'" };

/** The contents of all elements of this name, as XML. */
export function elementsOf(xml: string, name: string): string[] {
  return xml
    .split(`</${name}>`)
    .slice(0, -1)
    .map((part) => {
      const start = Math.max(part.lastIndexOf(`<${name}>`), part.lastIndexOf(`<${name} `));
      return part.slice(part.indexOf(">", start) + 1);
    });
}

/** The text of the first element with this name, or null. */
export function elementText(xml: string, name: string): string | null {
  const [text] = elementsOf(xml, name);
  return text?.replace(/&(?:#(\d{1,6})|#x([\da-f]{1,5})|(\w+));/gi, decodeEntity) ?? null;
}

function decodeEntity(whole: string, decimal?: string, hex?: string, name?: string): string {
  if (name !== undefined) return ENTITIES[name] ?? whole;
  return String.fromCodePoint(decimal === undefined ? parseInt(hex!, 16) : Number(decimal));
}

export function escapeText(text: string): string {
  return text.replaceAll("&", "&amp;").replaceAll("<", "&lt;");
}
