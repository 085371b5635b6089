/** The flags of the port for streams over HTTP, whose code is loaded only if one is given. */
export const STREAM_FLAGS = {
  "http-port": { kind: "text", value: "PORT", help: "also serve streams over HTTP, on loopback; or HOST:PORT" },
  "http-origin": { kind: "list", value: "URL", help: "web site whose pages may use those streams" },
} as const;
