/*
 * The shim as one translation unit, for both compilers: cc -O3 -shared, or TinyCC in memory. One unit
 * inlines across files and leaves nothing to link.
 *
 * It has no writable statics: the loader gives all Workers of a process the same copy.
 */
#include "files.c"
#include "sockets.c"
#include "reactor.c"
#include "crc32c.c"
#include "unpack.c"
#include "io_threads.c"
#include "node_api.c"

/* Raised with every change of a signature here; symbols.ts carries the same number. */
#define ABI_VERSION 27

/* The handshake: the first call after loading. */
EXPORT double mr_open(void) { return ABI_VERSION; }
