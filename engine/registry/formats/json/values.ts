/** Exact comparison of JSON values. */
import { parseDecimal, rescale } from "../decimal.ts";
import { type Json, type JsonNumber, printJson } from "../json_text.ts";
import type { Budget } from "../limits.ts";

/** Equal values have the same text: keys are sorted, and 1.0 is 1. */
export function canonicalText(json: Json, budget: Budget): string {
  const number = ({ text }: JsonNumber): string => {
    budget.spend(4);
    budget.spendOnText(text.length);
    const [, sign, whole, fraction = "", exponent = "0"] = /^(-?)(\d+)(?:\.(\d+))?(?:[eE](.+))?$/.exec(text)!;
    const digits = (whole! + fraction).replace(/^0+/, "");
    let end = digits.length;
    while (digits[end - 1] === "0") end--;
    const power = Number(exponent) - fraction.length + digits.length - end;
    if (end === 0) return "0";
    const significant = sign! + digits.slice(0, end);
    return power >= 0 && power < 20 ? significant + "0".repeat(power) : `${significant}e${power}`;
  };
  return printJson(json, budget, { sortsKeys: true, number });
}

/** Both numbers as integers of one scale, or null if one of them has too many digits. */
function onOneScale(first: JsonNumber, second: JsonNumber, budget: Budget): [bigint, bigint] | null {
  const a = parseDecimal(first.text);
  const b = parseDecimal(second.text);
  if (a === null || b === null) return null;
  budget.spend(6 + (first.text.length + second.text.length + Math.abs(a.scale - b.scale)) / 4);
  const scale = Math.max(a.scale, b.scale);
  return [rescale(a, scale)!, rescale(b, scale)!];
}

export function compareNumbers(first: JsonNumber, second: JsonNumber, budget: Budget): number {
  budget.spendOnText(first.text.length + second.text.length);
  if (first.value !== second.value) return first.value < second.value ? -1 : 1;
  const [a, b] = onOneScale(first, second, budget) ?? [0n, 0n];
  return Number(a > b) - Number(a < b);
}

export function isMultiple(number: JsonNumber, divisor: JsonNumber, budget: Budget): boolean {
  const pair = onOneScale(number, divisor, budget);
  return pair !== null && pair[0] % pair[1] === 0n;
}
