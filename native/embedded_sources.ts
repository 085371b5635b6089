/** The C sources as text. Only the single executable loads this module. */
import batchScan from "./batch_scan.c" with { type: "text" };
import crc32c from "./crc32c.c" with { type: "text" };
import crc32cArm from "./crc32c_arm.h" with { type: "text" };
import crc32cX86 from "./crc32c_x86.h" with { type: "text" };
import ioThreads from "./io_threads.c" with { type: "text" };
import files from "./files.c" with { type: "text" };
import nodeApi from "./node_api.c" with { type: "text" };
import nodeApiHeader from "./node_api.h" with { type: "text" };
import nodeWatch from "./node_watch.c" with { type: "text" };
import reactor from "./reactor.c" with { type: "text" };
import reactorHeader from "./reactor.h" with { type: "text" };
import recordWalk from "./record_walk.c" with { type: "text" };
import shim from "./shim.c" with { type: "text" };
import shimHeader from "./shim.h" with { type: "text" };
import sockets from "./sockets.c" with { type: "text" };
import threads from "./threads.c" with { type: "text" };
import tls from "./tls.c" with { type: "text" };
import unpack from "./unpack.c" with { type: "text" };
import type { SourceName } from "./source_names.ts";

export const EMBEDDED_SOURCES: Readonly<Record<SourceName, string>> = {
  "shim.c": shim,
  "shim.h": shimHeader,
  "files.c": files,
  "sockets.c": sockets,
  "threads.c": threads,
  "reactor.h": reactorHeader,
  "reactor.c": reactor,
  "tls.c": tls,
  "io_threads.c": ioThreads,
  "crc32c.c": crc32c,
  "crc32c_x86.h": crc32cX86,
  "crc32c_arm.h": crc32cArm,
  "batch_scan.c": batchScan,
  "record_walk.c": recordWalk,
  "unpack.c": unpack,
  "node_api.h": nodeApiHeader,
  "node_api.c": nodeApi,
  "node_watch.c": nodeWatch,
};
