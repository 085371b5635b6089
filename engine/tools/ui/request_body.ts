import { Refusal } from "./refusal.ts";

/** No request needs more than four levels, and nesting costs the parser about 80 bytes of memory per input byte. */
const DEPTH_MAX = 32;
const [QUOTE, BACKSLASH] = Buffer.from('"\\');
const OPENING = Buffer.from("[{");
const CLOSING = Buffer.from("]}");

/** The JSON value of a request's body. Throws Refusal. */
export function parsed(body: Uint8Array): unknown {
  if (isTooDeep(body)) throw new Refusal("bad", `the request is nested deeper than ${DEPTH_MAX} levels`);
  try {
    return JSON.parse(new TextDecoder().decode(body));
  } catch {
    throw new Refusal("bad", "the request is not valid JSON");
  }
}

function isTooDeep(body: Uint8Array): boolean {
  let depth = 0;
  let isInString = false;
  for (let at = 0; at < body.length && depth <= DEPTH_MAX; at++) {
    const byte = body[at];
    if (byte === QUOTE) isInString = !isInString;
    else if (isInString) at += Number(byte === BACKSLASH);
    else if (byte === OPENING[0] || byte === OPENING[1]) depth++;
    else if (byte === CLOSING[0] || byte === CLOSING[1]) depth--;
  }
  return depth > DEPTH_MAX;
}
