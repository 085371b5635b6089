/** The shim's source files. */
export const SOURCES = [
  "shim.c",
  "shim.h",
  "files.c",
  "sockets.c",
  "threads.c",
  "reactor.h",
  "reactor.c",
  "tls.c",
  "io_threads.c",
  "crc32c.c",
  "crc32c_x86.h",
  "crc32c_arm.h",
  "batch_scan.c",
  "record_walk.c",
  "unpack.c",
  "node_api.h",
  "node_api.c",
  "node_watch.c",
] as const;

export type SourceName = (typeof SOURCES)[number];
