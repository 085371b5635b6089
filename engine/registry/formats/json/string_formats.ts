/** The values of `format` that are validated. Each test takes linear time. */
import { UUID_TEXT, utcMs } from "../text_forms.ts";

const TIME = /^([01]\d|2[0-3]):[0-5]\d:([0-5]\d|60)(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$/i;
const OCTET = /^(25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)$/;

const isDate = (text: string): boolean => utcMs(`${text}T00:00:00`) !== null;

export const STRING_FORMATS: ReadonlyMap<string, (text: string) => boolean> = new Map([
  ["date", isDate],
  ["time", (text) => TIME.test(text)],
  ["date-time", (text) => isDate(text.slice(0, 10)) && text[10]?.toUpperCase() === "T" && TIME.test(text.slice(11))],
  ["uuid", (text) => UUID_TEXT.test(text)],
  ["email", (text) => /^("[^"]*"|[^\s@"]+)@[^\s@]+$/.test(text)],
  ["uri", (text) => /^[a-z][a-z\d+.-]*:\S*$/i.test(text)],
  ["ipv4", (text) => text.split(".", 5).length === 4 && text.split(".").every((part) => OCTET.test(part))],
  ["ipv6", (text) => /^[\da-f:.]{2,45}$/i.test(text) && URL.canParse(`http://[${text}]`)],
]);
