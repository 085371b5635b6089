/**
 * Parses a request line and its header fields by RFC 9112. Whatever a proxy in front could read in another way is
 * refused, because the proxy may share this connection between its users.
 */

export interface HttpHead {
  readonly method: string;
  /** Without the query. */
  readonly path: string;
  /** Without the question mark, and not decoded. */
  readonly query: string;
  /** Keyed by lowercase name. The values of a repeated field are joined with commas. */
  readonly headers: ReadonlyMap<string, string>;
  /** False if the client will not send another request on this connection. */
  readonly isPersistent: boolean;
  readonly bodyLength: number | "chunked";
  readonly expectsContinue: boolean;
}

export interface HttpRefusal {
  readonly kind: "refused";
  readonly status: string;
  readonly reason: string;
  /** Empty if it is not known. */
  readonly method: string;
}

const TOKEN = "[!#$%&'*+.^_`|~\\w-]+";
const REQUEST_LINE = new RegExp(`^(${TOKEN}) ([!-~\\x80-\\xff]+) HTTP/(\\d)\\.(\\d)$`);
const FIELD_LINE = new RegExp(`^(${TOKEN}):([\\t -~\\x80-\\xff]*)$`);
const ABSOLUTE_FORM = /^https?:\/\/([^/?]+)(.*)$/i;
const HOST = /^(\[[\w:.%~-]+\]|[\w.~%!$&'()*+,;=-]*)(:\d*)?$/;

export function malformed(reason: string, method = ""): HttpRefusal {
  return { kind: "refused", status: "400 Bad Request", reason, method };
}

export function isFieldLine(line: string): boolean {
  return FIELD_LINE.test(line);
}

/** `text` is Latin-1, without the empty line at its end. */
export function parseHead(text: string): HttpHead | HttpRefusal {
  const [first, ...lines] = text.split("\r\n");
  const [, method, target = "", major, minor] = REQUEST_LINE.exec(first!) ?? [];
  if (method === undefined) return malformed("the request line must be METHOD TARGET HTTP/1.1");
  if (major !== "1") return { ...malformed("use HTTP/1.1", method), status: "505 HTTP Version Not Supported" };
  const isOld = minor === "0";
  const headers = parseFields(lines);
  if (headers === null) return malformed("a header must be NAME: VALUE on one line, with no space before :", method);
  // Two Host headers are joined with a space, which no host has.
  if (headers.has("host") ? !HOST.test(headers.get("host")!) : !isOld) return malformed("send one Host header", method);
  const [, authority, rest = target] = ABSOLUTE_FORM.exec(target) ?? [];
  const isTarget = authority === undefined ? target.startsWith("/") || target === "*" : HOST.test(authority);
  if (!isTarget) return malformed("the target must be a path or an http URL", method);
  if (authority !== undefined) headers.set("host", authority);
  const bodyLength = bodyLengthOf(headers, isOld);
  if (typeof bodyLength === "object") return { ...bodyLength, method };
  const mark = rest.indexOf("?");
  return {
    method,
    path: (mark < 0 ? rest : rest.slice(0, mark)) || "/",
    query: mark < 0 ? "" : rest.slice(mark + 1),
    headers,
    isPersistent: !isOld && !listOf(headers.get("connection") ?? "").includes("close"),
    bodyLength,
    expectsContinue: !isOld && headers.get("expect")?.toLowerCase() === "100-continue",
  };
}

function parseFields(lines: readonly string[]): Map<string, string> | null {
  const headers = new Map<string, string>();
  for (const line of lines) {
    const field = FIELD_LINE.exec(line);
    if (field === null) return null;
    const name = field[1]!.toLowerCase();
    const value = trimmed(field[2]!);
    headers.set(name, headers.has(name) ? `${headers.get(name)}, ${value}` : value);
  }
  return headers;
}

function bodyLengthOf(headers: HttpHead["headers"], isOld: boolean): HttpHead["bodyLength"] | HttpRefusal {
  const coding = headers.get("transfer-encoding");
  const length = headers.get("content-length");
  if (coding === undefined) {
    const [only, ...others] = new Set(listOf(length ?? "0"));
    return others.length === 0 && /^\d+$/.test(only!) ? Number(only) : malformed("send one valid Content-Length");
  }
  const codings = listOf(coding).filter((each) => each !== "");
  if (isOld || length !== undefined || codings.at(-1) !== "chunked") {
    return malformed("send either a Content-Length or, with HTTP/1.1, a chunked body");
  }
  if (codings.length === 1) return "chunked";
  return { ...malformed("the only transfer coding is chunked"), status: "501 Not Implemented" };
}

function listOf(value: string): string[] {
  return value.toLowerCase().split(",").map(trimmed);
}

/** Unlike `trim`, it leaves a no-break space, which is no white space in HTTP. */
function trimmed(text: string): string {
  return /[^ \t](?:.*[^ \t])?/.exec(text)?.[0] ?? "";
}
