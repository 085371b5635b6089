/** Exact arithmetic on numbers that are written in decimal. */
import { DIGITS_MAX } from "./limits.ts";

/** The value is `unscaled / 10 ** scale`. */
export interface Decimal {
  readonly unscaled: bigint;
  readonly scale: number;
}

/** Returns null if the text is not a number, or needs more than DIGITS_MAX digits. */
export function parseDecimal(text: string): Decimal | null {
  const match = text.length > DIGITS_MAX ? null : /^(-?\d+)(?:\.(\d+))?(?:[eE]([+-]?\d+))?$/.exec(text);
  if (match === null) return null;
  const [, whole, fraction = "", exponent = "0"] = match;
  const scale = fraction.length - Number(exponent);
  return Math.abs(scale) > DIGITS_MAX ? null : { unscaled: BigInt(whole! + fraction), scale };
}

/** The unscaled value at another scale, or null if that would drop digits. */
export function rescale({ unscaled, scale }: Decimal, newScale: number): bigint | null {
  if (newScale === scale) return unscaled;
  const factor = 10n ** BigInt(Math.abs(newScale - scale));
  if (newScale > scale) return unscaled * factor;
  return unscaled % factor === 0n ? unscaled / factor : null;
}

/** The scale must not be negative. */
export function printDecimal({ unscaled, scale }: Decimal): string {
  const digits = String(unscaled < 0n ? -unscaled : unscaled).padStart(scale + 1, "0");
  return (unscaled < 0n ? "-" : "") + (scale === 0 ? digits : `${digits.slice(0, -scale)}.${digits.slice(-scale)}`);
}
