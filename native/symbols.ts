import type { Library } from "bun:ffi";

/** Equal to ABI_VERSION in shim.c: raised together with every change of a signature below. */
export const ABI_VERSION = 27;

/**
 * The C functions as bun:ffi calls them. Every number travels as a double, which carries each integer up
 * to 2^53: a call with one costs 2 ns, with a 64-bit integer 13 (bench/micro/native.bench.ts); and an
 * `i32` argument of a function that `cc()` compiled arrives as garbage when the engine holds the number
 * as a double, as it does with most results of arithmetic. A `ptr` argument is always a view: bun:ffi
 * takes its address at the call, so no address is ever kept.
 */
export const SHIM_SYMBOLS = {
  mr_open: { args: [], returns: "f64" },
  mr_pread: { args: ["f64", "ptr", "f64", "f64", "f64"], returns: "f64" },
  mr_pread_cached: { args: ["f64", "ptr", "f64", "f64", "f64"], returns: "f64" },
  mr_pwrite: { args: ["f64", "ptr", "f64", "f64", "f64"], returns: "f64" },
  mr_pwritev: { args: ["f64", "ptr", "f64", "f64"], returns: "f64" },
  mr_write_directly: { args: ["f64", "ptr", "f64", "f64"], returns: "f64" },
  mr_fdatasync: { args: ["f64"], returns: "f64" },
  mr_fsync: { args: ["f64"], returns: "f64" },
  mr_syncfs: { args: ["f64"], returns: "f64" },
  mr_ftruncate: { args: ["f64", "f64"], returns: "f64" },
  mr_fallocate: { args: ["f64", "f64", "f64", "f64"], returns: "f64" },
  mr_fadvise: { args: ["f64", "f64", "f64", "f64"], returns: "f64" },
  mr_cachestat: { args: ["f64", "f64", "f64"], returns: "f64" },
  mr_mount_id: { args: ["f64"], returns: "f64" },
  mr_resident_nowait: { args: ["f64", "f64", "f64"], returns: "f64" },
  mr_resident_mapped: { args: ["f64", "f64", "f64"], returns: "f64" },
  mr_touch: { args: ["f64", "f64"], returns: "f64" },
  mr_mmap: { args: ["f64", "f64"], returns: "f64" },
  mr_munmap: { args: ["f64", "f64"], returns: "f64" },
  mr_lock: { args: ["f64"], returns: "f64" },
  mr_lock_directory: { args: ["f64"], returns: "f64" },
  mr_open_watcher: { args: [], returns: "f64" },
  mr_watch_opens: { args: ["f64", "f64", "ptr"], returns: "f64" },
  mr_unwatch_opens: { args: ["f64", "f64"], returns: "f64" },
  mr_next_ended_watch: { args: ["f64"], returns: "f64" },
  mr_dup: { args: ["f64"], returns: "f64" },
  mr_close: { args: ["f64"], returns: "f64" },
  mr_send: { args: ["f64", "ptr", "f64", "f64"], returns: "f64" },
  mr_recv: { args: ["f64", "ptr", "f64", "f64"], returns: "f64" },
  mr_recv_discard: { args: ["f64", "f64"], returns: "f64" },
  mr_set_option: { args: ["f64", "f64", "f64", "f64"], returns: "f64" },
  mr_get_option: { args: ["f64", "f64", "f64"], returns: "f64" },
  mr_unread: { args: ["f64"], returns: "f64" },
  mr_listen: { args: ["f64", "f64"], returns: "f64" },
  mr_tcp_socket: { args: ["f64"], returns: "f64" },
  mr_connect: { args: ["f64", "ptr", "f64"], returns: "f64" },
  mr_bind: { args: ["f64", "ptr", "f64"], returns: "f64" },
  mr_accept: { args: ["f64", "ptr"], returns: "f64" },
  mr_reset_on_close: { args: ["f64"], returns: "f64" },
  mr_socket_pair: { args: ["ptr"], returns: "f64" },
  mr_dup_onto: { args: ["f64", "f64"], returns: "f64" },
  mr_map_memory: { args: ["f64"], returns: "f64" },
  mr_discard_memory: { args: ["f64", "f64"], returns: "f64" },
  mr_shard_open: { args: ["f64"], returns: "f64" },
  mr_shard_close: { args: ["f64"], returns: "f64" },
  mr_shard_halt: { args: ["f64"], returns: "f64" },
  mr_shard_descriptor: { args: ["f64"], returns: "f64" },
  mr_shard_submit: { args: ["f64", "f64"], returns: "f64" },
  mr_shard_poll: { args: ["f64", "f64"], returns: "f64" },
  mr_shard_collect: { args: ["f64", "f64"], returns: "f64" },
  mr_slot_watch: { args: ["f64"], returns: "f64" },
  mr_tls_load: { args: ["f64"], returns: "f64" },
  mr_tls_context: { args: ["f64", "ptr", "ptr", "ptr", "ptr", "ptr", "f64", "f64"], returns: "f64" },
  mr_tls_context_free: { args: ["f64", "f64"], returns: "f64" },
  mr_tls_begin: { args: ["f64", "f64", "f64", "f64"], returns: "f64" },
  mr_tls_connect: { args: ["f64", "ptr", "ptr"], returns: "f64" },
  mr_tls_end: { args: ["f64"], returns: "f64" },
  mr_tls_tell: { args: ["f64", "f64", "ptr", "f64"], returns: "f64" },
  mr_has_threads: { args: [], returns: "f64" },
  mr_io_open: { args: [], returns: "f64" },
  mr_io_channel: { args: ["f64"], returns: "f64" },
  mr_io_start: { args: ["f64", "f64", "f64"], returns: "f64" },
  mr_io_submit: { args: ["f64", "f64"], returns: "f64" },
  mr_io_collect: { args: ["f64"], returns: "f64" },
  mr_io_stop: { args: ["f64"], returns: "f64" },
  mr_io_close: { args: ["f64"], returns: "f64" },
  mr_crc_prepare: { args: ["f64", "f64"], returns: "f64" },
  mr_crc32c: { args: ["ptr", "f64", "f64", "f64", "f64"], returns: "f64" },
  mr_scan_batch: { args: ["ptr", "f64", "ptr", "f64", "f64"], returns: "f64" },
  mr_walk_records: { args: ["ptr", "ptr", "f64", "f64"], returns: "f64" },
  mr_unpack_and_walk: { args: ["ptr", "ptr", "ptr", "f64", "f64", "f64"], returns: "f64" },
  mr_copy: { args: ["ptr", "ptr", "f64", "f64"], returns: "f64" },
  mr_scan_run: { args: ["ptr", "f64", "f64", "ptr", "f64", "f64", "f64"], returns: "f64" },
} as const;

type Loaded = Library<typeof SHIM_SYMBOLS>["symbols"];

/** The loaded functions. Only the classes of this folder call them, and assert what they trust. */
export type ShimSymbols = {
  readonly [Name in keyof Loaded]: (...args: Parameters<Loaded[Name]>) => number;
};
