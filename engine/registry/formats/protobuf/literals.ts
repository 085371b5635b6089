/** The strings and numbers of `.proto` text. A byte string has one character for each byte. */

const ESCAPES: Readonly<Record<string, string>> = { a: "\x07", b: "\b", f: "\f", n: "\n", r: "\r", t: "\t", v: "\v" };
const ESCAPE = /\\(?:([0-7]{1,3})|[xX]([\da-fA-F]{1,2})|u([\da-fA-F]{4})|U(000[\da-fA-F]{5}|0010[\da-fA-F]{4})|([^]))/g;
const NON_ASCII = /[^\x00-\x7f]/;

export function byteString(text: string): string {
  return NON_ASCII.test(text) ? Buffer.from(text).toString("latin1") : text;
}

export function textOf(bytes: string): string {
  return NON_ASCII.test(bytes) ? Buffer.from(bytes, "latin1").toString() : bytes;
}

/** The byte string that the text between two quotes stands for. */
export function unescaped(text: string): string {
  return byteString(text).replace(ESCAPE, (_, ...[octal, hex, short, long, other]: (string | undefined)[]) => {
    if (other !== undefined) return ESCAPES[other] ?? other;
    if (octal !== undefined) return String.fromCharCode(parseInt(octal, 8) & 0xff);
    if (hex !== undefined) return String.fromCharCode(parseInt(hex, 16));
    return byteString(String.fromCodePoint(parseInt(short ?? long!, 16)));
  });
}

export function escapedBytes(bytes: string): string {
  return bytes.replace(/[^ -~]|["\\]/g, escapeOf);
}

export function quoted(bytes: string): string {
  const text = textOf(bytes);
  return `"${byteString(text) === bytes ? text.replace(/[\x00-\x1f\x7f"\\]/g, escapeOf) : escapedBytes(bytes)}"`;
}

function escapeOf(character: string): string {
  const index = '\n\r\t"\\'.indexOf(character);
  return `\\${index < 0 ? character.charCodeAt(0).toString(8).padStart(3, "0") : 'nrt"\\'[index]}`;
}

export function integerOf(text: string): bigint | null {
  const match = /^([+-]?)(?:(0[xX][\da-fA-F]{1,16}|[1-9]\d{0,19}|0)|0([0-7]{1,22}))$/.exec(text);
  if (match === null) return null;
  const magnitude = BigInt(match[2] ?? `0o${match[3]}`);
  return match[1] === "-" ? -magnitude : magnitude;
}

export function floatOf(text: string): number | null {
  if (/^[+-]?nan$/i.test(text)) return NaN;
  if (/^[+-]?inf(inity)?$/i.test(text)) return text.startsWith("-") ? -Infinity : Infinity;
  const value = Number(text === "-0" ? text : (integerOf(text) ?? text.replace(/(?<=[\d.])f$/i, "")));
  return Number.isNaN(value) ? null : value;
}

export function floatWord(value: number): string {
  if (Number.isFinite(value)) return Object.is(value, -0) ? "-0" : String(value);
  return Number.isNaN(value) ? "nan" : value < 0 ? "-inf" : "inf";
}

/** Returns null unless the text is an integer in the range of the scalar type. */
export function integerOfType(text: string, type: string): bigint | null {
  const value = integerOf(text);
  if (value === null) return null;
  const bits = type.endsWith("64") ? 64 : 32;
  return (/^(uint|fixed)/.test(type) ? BigInt.asUintN(bits, value) : BigInt.asIntN(bits, value)) === value
    ? value
    : null;
}
