/* Files: positional reads and writes, syncs, advice, residency, maps, locks. */
#include "shim.h"

EXPORT double mr_pread(double fd, u8 *target, double at, double length, double position) {
  return (double)call(SYS_PREAD, (i32)fd, (i64)(target + (i64)at), (i64)length, (i64)position, 0, 0);
}

EXPORT double mr_pwrite(double fd, const u8 *source, double at, double length, double position) {
  return (double)call(SYS_PWRITE, (i32)fd, (i64)(source + (i64)at), (i64)length, (i64)position, 0, 0);
}

EXPORT double mr_pwritev(double fd, union piece_slot *table, double count, double position) {
  const struct piece *pieces = take_pieces(table, (i32)count);
  /* The position is split in two words for 32-bit kernels; a 64-bit one reads the first alone. */
  return (double)call(SYS_PWRITEV, (i32)fd, (i64)pieces, (i32)count, (i64)position, 0, 0);
}

#if defined(__x86_64__)
#define O_DIRECT 040000
#else
#define O_DIRECT 0200000
#endif

/* Returns 0 or the errno. Falls back to a buffered write if the file system rejects O_DIRECT. */
static i64 write_directly(i32 fd, struct piece pages, const u8 *zero_bytes, i64 zeros, i64 position) {
  struct piece pieces[2] = {pages, {zero_bytes, zeros}};
  i32 count = zeros > 0 ? 2 : 1;
  i64 result, flags = call(SYS_FCNTL, fd, F_GETFL, 0, 0, 0, 0); /* O_NOATIME must stay */
  if (flags < 0) return -flags;
  call(SYS_FCNTL, fd, F_SETFL, flags | O_DIRECT, 0, 0, 0);
  result = call(SYS_PWRITEV, fd, (i64)pieces, count, position, 0, 0);
  call(SYS_FCNTL, fd, F_SETFL, flags & ~O_DIRECT, 0, 0, 0);
  if (result == -ERR_INVAL) result = call(SYS_PWRITEV, fd, (i64)pieces, count, position, 0, 0);
  if (result < 0) return -result;
  return result < pages.size + zeros ? ERR_NOSPC : 0;
}

EXPORT double mr_write_directly(double fd, const u8 *bytes, double length, double position) {
  struct piece pages = {bytes, (i64)length};
  return (double)-write_directly((i32)fd, pages, bytes, 0, (i64)position);
}

EXPORT double mr_fdatasync(double fd) { return (double)call(SYS_FDATASYNC, (i32)fd, 0, 0, 0, 0, 0); }

EXPORT double mr_fsync(double fd) { return (double)call(SYS_FSYNC, (i32)fd, 0, 0, 0, 0, 0); }

EXPORT double mr_syncfs(double fd) { return (double)call(SYS_SYNCFS, (i32)fd, 0, 0, 0, 0, 0); }

EXPORT double mr_ftruncate(double fd, double size) {
  return (double)call(SYS_FTRUNCATE, (i32)fd, (i64)size, 0, 0, 0, 0);
}

EXPORT double mr_fallocate(double fd, double mode, double position, double length) {
  return (double)call(SYS_FALLOCATE, (i32)fd, (i32)mode, (i64)position, (i64)length, 0, 0);
}

EXPORT double mr_fadvise(double fd, double position, double length, double advice) {
  return (double)call(SYS_FADVISE, (i32)fd, (i64)position, (i64)length, (i32)advice, 0, 0);
}

EXPORT double mr_cachestat(double fd, double position, double length) {
  struct {
    u64 position, length;
  } range;
  struct {
    u64 cached, dirty, writeback, evicted, recently_evicted;
  } stat;
  i64 result;
  range.position = (u64)(i64)position;
  range.length = (u64)(i64)length;
  stat.cached = 0;
  result = call(SYS_CACHESTAT, (i32)fd, (i64)&range, (i64)&stat, 0, 0, 0);
  return (double)(result < 0 ? result : (i64)stat.cached);
}

#define AT_EMPTY_PATH 0x1000
#define STATX_MNT_ID_UNIQUE 0x4000
#define STATX_MOUNT_WORD 18

/* Kernels before 6.8 answer without it, or with a number that is given out again. */
EXPORT double mr_mount_id(double fd) {
  union {
    u32 mask;
    u64 words[32];
  } stat;
  i64 result = call(SYS_STATX, (i32)fd, (i64)"", AT_EMPTY_PATH, STATX_MNT_ID_UNIQUE, (i64)&stat, 0);
  if (result < 0) return (double)result;
  /* qemu-user copies the mask, but leaves the id zero. */
  u64 id = stat.mask & STATX_MNT_ID_UNIQUE ? stat.words[STATX_MOUNT_WORD] : 0;
  return id != 0 ? (double)id : -ERR_NOSYS;
}

#define RWF_NOWAIT 8
#define PROBE_BYTES 16384
#define PROBE_VECTORS 64

/*
 * Reads the range, refusing to wait, over and over into the same few KiB: a copy within the first-level
 * cache is four times as fast as asking for one byte of each page (bench/micro/native.bench.ts). 1 when
 * all could be read, 0 when some page is missing.
 */
EXPORT double mr_resident_nowait(double fd, double position, double length) {
  u8 scratch[PROBE_BYTES];
  struct piece vectors[PROBE_VECTORS];
  i64 at = (i64)position;
  i64 end = at + (i64)length;
  while (at < end) {
    i64 asked = 0;
    i64 result;
    i32 count = 0;
    while (count < PROBE_VECTORS && at + asked < end) {
      vectors[count].bytes = scratch;
      vectors[count].size = min_i64(PROBE_BYTES, end - at - asked);
      asked += vectors[count++].size;
    }
    result = call(SYS_PREADV2, (i32)fd, (i64)vectors, count, at, 0, RWF_NOWAIT);
    if (result == -ERR_AGAIN) return 0;
    if (result < 0) return (double)result;
    if (result < asked) return 0;
    at += result;
  }
  return 1;
}

/* As mr_pread, of what is in the page cache: -EAGAIN instead of waiting for the disk. */
EXPORT double mr_pread_cached(double fd, u8 *target, double at, double length, double position) {
  struct piece vector = {target + (i64)at, (i64)length};
  return (double)call(SYS_PREADV2, (i32)fd, (i64)&vector, 1, (i64)position, 0, RWF_NOWAIT);
}

#define PROT_READ 1
#define MAP_SHARED 1

/* The address, or -errno: user addresses stay far below 2^53. */
EXPORT double mr_mmap(double fd, double length) {
  return (double)call(SYS_MMAP, 0, (i64)length, PROT_READ, MAP_SHARED, (i32)fd, 0);
}

EXPORT double mr_munmap(double address, double length) {
  return (double)call(SYS_MUNMAP, (i64)address, (i64)length, 0, 0, 0, 0);
}

#define PAGE_BYTES_MIN 4096L
#define PAGE_BYTES_MAX 65536L

/*
 * Lets the kernel touch each page of a mapped range: it gets EFAULT where the process would get SIGBUS. 1 when
 * all are in memory now. rt_sigprocmask reads its argument before it rejects the operation -1, and unlike
 * MADV_POPULATE_READ it exists in every kernel and sandbox. A SIGBUS handler would replace the host's.
 */
EXPORT double mr_touch(double address, double length) {
  i64 at, end = (i64)address + (i64)length;
  for (at = (i64)address & -PAGE_BYTES_MIN; at < end; at += PAGE_BYTES_MIN) {
    if (call(SYS_RT_SIGPROCMASK, -1, at, 0, sizeof(u64), 0, 0) == -ERR_FAULT) return 0;
  }
  return 1;
}

#define MINCORE_PAGES 1024

/* As mr_resident_nowait, through a map that is never touched. Only a map reaches the file below overlayfs. */
EXPORT double mr_resident_mapped(double fd, double position, double length) {
  u8 pages[MINCORE_PAGES];
  i64 start = (i64)position & -PAGE_BYTES_MAX, size = (i64)position + (i64)length - start;
  i64 map = call(SYS_MMAP, 0, size, PROT_READ, MAP_SHARED, (i32)fd, start);
  i64 page = PAGE_BYTES_MIN, result = 1, at, i;
  if (map < 0) return (double)map;
#if defined(__aarch64__)
  /* mincore takes only the address of a page. */
  while (page < PAGE_BYTES_MAX && call(SYS_MINCORE, map + page, 0, (i64)pages, 0, 0, 0) == -ERR_INVAL) page *= 2;
#endif
  for (at = ((i64)position - start) & -page; at < size && result == 1; at += MINCORE_PAGES * page) {
    i64 part = min_i64(size - at, MINCORE_PAGES * page);
    i64 error = call(SYS_MINCORE, map + at, part, (i64)pages, 0, 0, 0);
    if (error < 0) result = error;
    for (i = 0; i * page < part && result == 1; i++) result = pages[i] & 1;
  }
  call(SYS_MUNMAP, map, size, 0, 0, 0, 0);
  return (double)result;
}

#define F_DUPFD_CLOEXEC 1030
#define F_OFD_SETLK 37
#define F_WRLCK 1

struct file_lock {
  u16 type, whence;
  i64 start, length;
  i32 process;
};

/* The whole file, however long it grows: start 0, length 0. */
EXPORT double mr_lock(double fd) {
  struct file_lock lock;
  lock.type = F_WRLCK;
  lock.whence = 0;
  lock.start = 0;
  lock.length = 0;
  lock.process = 0; /* the kernel demands it for OFD locks */
  return (double)call(SYS_FCNTL, (i32)fd, F_OFD_SETLK, (i64)&lock, 0, 0, 0);
}

#define LOCK_EX_NB (2 | 4)

/* A directory cannot be opened for writing, which mr_lock needs. */
EXPORT double mr_lock_directory(double fd) {
  return (double)call(SYS_FLOCK, (i32)fd, LOCK_EX_NB, 0, 0, 0, 0);
}

#define IN_NONBLOCK_CLOEXEC (04000 | 02000000)
#define IN_OPEN_ONESHOT (0x20 | 0x80000000L)
#define F_SETSIG 10
#define F_SETLEASE 1024
#define F_UNLCK 2
#define SIGURG 23

EXPORT double mr_open_watcher(void) { return (double)call(SYS_INOTIFY_INIT, IN_NONBLOCK_CLOEXEC, 0, 0, 0, 0, 0); }

EXPORT double mr_unwatch_opens(double watcher, double watch) {
  return (double)call(SYS_INOTIFY_RM_WATCH, (i32)watcher, (i32)watch, 0, 0, 0, 0);
}

/*
 * The watch misses those who have the file open or mapped already, but the kernel grants a write lease only if there
 * are none. An open during the lease sends a signal: SIGURG is ignored by default, while SIGIO would end the process.
 */
EXPORT double mr_watch_opens(double watcher, double fd, const char *path) {
  i64 result, watch = call(SYS_INOTIFY_ADD_WATCH, (i32)watcher, (i64)path, IN_OPEN_ONESHOT, 0, 0, 0);
  if (watch < 0) return (double)watch;
  result = call(SYS_FCNTL, (i32)fd, F_SETSIG, SIGURG, 0, 0, 0);
  if (result == 0) result = call(SYS_FCNTL, (i32)fd, F_SETLEASE, F_WRLCK, 0, 0, 0);
  if (result == 0) result = call(SYS_FCNTL, (i32)fd, F_SETLEASE, F_UNLCK, 0, 0, 0);
  if (result < 0) mr_unwatch_opens(watcher, (double)watch);
  return (double)(result < 0 ? result : watch);
}

EXPORT double mr_next_ended_watch(double watcher) {
  i32 event[4]; /* struct inotify_event, which has no name for a watch on a file */
  i64 result = call(SYS_READ, (i32)watcher, (i64)event, sizeof event, 0, 0, 0);
  return (double)(result < 0 ? result : event[0] < 0 ? 0 : event[0]);
}

EXPORT double mr_dup(double fd) { return (double)call(SYS_FCNTL, (i32)fd, F_DUPFD_CLOEXEC, 3, 0, 0, 0); }

/* Not repeated when interrupted: the descriptor is gone all the same. */
EXPORT double mr_close(double fd) {
  i64 result = raw_call(SYS_CLOSE, (i32)fd, 0, 0, 0, 0, 0);
  return (double)(result == -ERR_INTR ? 0 : result);
}
