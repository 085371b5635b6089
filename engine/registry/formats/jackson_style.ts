/** Java's Jackson library wrote the schemas in existing registries, so equal schemas must be spelled its way. */
import type { JsonNumber, JsonStyle } from "./json_text.ts";

export const JACKSON_STYLE: JsonStyle = { number: jacksonNumber, string: jacksonString };

function jacksonString(text: string): string {
  const quoted = JSON.stringify(text);
  if (quoted.length === text.length + 2) return quoted;
  return quoted.replace(/\\(?:u(\w{4})|.)/g, (escape, hex?: string) => (hex ? `\\u${hex.toUpperCase()}` : escape));
}

function jacksonNumber(number: JsonNumber): string {
  if (number.isIntegerLiteral) return number.text === "-0" ? "0" : number.text;
  const { value } = number;
  if (!Number.isFinite(value)) return `"${value}"`;
  if (value === 0) return Object.is(value, -0) ? "-0.0" : "0.0";
  const isPlain = Math.abs(value) >= 1e-3 && Math.abs(value) < 1e7;
  const [digits = "", exponent] = (isPlain ? String(value) : value.toExponential()).split("e");
  return (digits.includes(".") ? digits : `${digits}.0`) + (isPlain ? "" : `E${Number(exponent)}`);
}
