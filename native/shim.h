/*
 * What every file of the shim shares: types, the raw system call, errno values. No system headers, so
 * that any C compiler will do, with or without a C library's headers; `typedef` sizes hold on every
 * 64-bit Linux (LP64).
 *
 * Calling convention with JavaScript: doubles and pointers in, a double out (symbols.ts says why).
 * Results are counts or -errno.
 */
#ifndef MILLRACE_SHIM_H
#define MILLRACE_SHIM_H

typedef unsigned char u8;
typedef unsigned short u16;
typedef unsigned int u32;
typedef unsigned long u64;
typedef int i32;
typedef long i64;

#define EXPORT __attribute__((visibility("default")))
#define ALWAYS_INLINE inline __attribute__((always_inline))
#define NEVER_INLINE __attribute__((noinline))

#if !defined(__linux__)
#error "the shim speaks to the Linux kernel directly; elsewhere the TypeScript path serves"
#endif

#define ERR_PERM 1
#define ERR_INTR 4
#define ERR_AGAIN 11
#define ERR_FAULT 14
#define ERR_INVAL 22
#define ERR_NOSPC 28
#define ERR_NOSYS 38
#define ERR_OPNOTSUPP 95

#define F_GETFL 3
#define F_SETFL 4

#define PROT_READ_WRITE 3
#define MAP_PRIVATE_ANONYMOUS 0x22

#if defined(__x86_64__)

enum {
  SYS_WRITE = 1, SYS_MADVISE = 28, SYS_GETSOCKNAME = 51, SYS_ACCEPT = 288, SYS_EVENTFD = 290, SYS_DUP3 = 292,
  SYS_CLOSE = 3, SYS_MMAP = 9, SYS_MUNMAP = 11, SYS_RT_SIGPROCMASK = 14, SYS_IOCTL = 16,
  SYS_PREAD = 17, SYS_PWRITE = 18,
  SYS_SENDMSG = 46, SYS_SENDFILE = 40, SYS_SENDTO = 44, SYS_RECVFROM = 45, SYS_SHUTDOWN = 48, SYS_SOCKETPAIR = 53,
  SYS_SOCKET = 41, SYS_CONNECT = 42, SYS_BIND = 49, SYS_PPOLL = 271, SYS_LISTEN = 50, SYS_SCHED_YIELD = 24,
  SYS_SETSOCKOPT = 54, SYS_GETSOCKOPT = 55, SYS_FCNTL = 72, SYS_FLOCK = 73, SYS_FSYNC = 74, SYS_FDATASYNC = 75,
  SYS_FTRUNCATE = 77, SYS_GETPRIORITY = 140,
  SYS_PRCTL = 157, SYS_FUTEX = 202,
  SYS_FADVISE = 221, SYS_CLOCK_GETTIME = 228, SYS_EPOLL_CTL = 233,
  SYS_EPOLL_PWAIT = 281, SYS_FALLOCATE = 285, SYS_EPOLL_CREATE = 291,
  SYS_PWRITEV = 296, SYS_SYNCFS = 306, SYS_SCHED_SETATTR = 314,
  SYS_PREADV2 = 327, SYS_STATX = 332,
  SYS_OPENAT = 257, SYS_MKDIRAT = 258, SYS_UNLINKAT = 263, SYS_RENAMEAT = 264, SYS_STATFS = 137,
  SYS_READ = 0, SYS_INOTIFY_INIT = 294, SYS_INOTIFY_ADD_WATCH = 254, SYS_INOTIFY_RM_WATCH = 255,
  SYS_MINCORE = 27, SYS_SYNC_FILE_RANGE = 277, SYS_CACHESTAT = 451
};

static i64 raw_call(i64 number, i64 a, i64 b, i64 c, i64 d, i64 e, i64 f) {
  i64 result;
  register i64 r10 __asm__("r10") = d;
  register i64 r8 __asm__("r8") = e;
  register i64 r9 __asm__("r9") = f;
  __asm__ volatile("syscall"
                   : "=a"(result)
                   : "a"(number), "D"(a), "S"(b), "d"(c), "r"(r10), "r"(r8), "r"(r9)
                   : "rcx", "r11", "memory");
  return result;
}

#elif defined(__aarch64__)

enum {
  SYS_WRITE = 64, SYS_MADVISE = 233, SYS_GETSOCKNAME = 204, SYS_ACCEPT = 242, SYS_EVENTFD = 19, SYS_DUP3 = 24,
  SYS_CLOSE = 57, SYS_MMAP = 222, SYS_MUNMAP = 215, SYS_RT_SIGPROCMASK = 135, SYS_IOCTL = 29,
  SYS_PREAD = 67, SYS_PWRITE = 68,
  SYS_SENDMSG = 211, SYS_SENDFILE = 71, SYS_SENDTO = 206, SYS_RECVFROM = 207, SYS_SHUTDOWN = 210, SYS_SOCKETPAIR = 199,
  SYS_SOCKET = 198, SYS_CONNECT = 203, SYS_BIND = 200, SYS_PPOLL = 73, SYS_LISTEN = 201, SYS_SCHED_YIELD = 124,
  SYS_SETSOCKOPT = 208, SYS_GETSOCKOPT = 209, SYS_FCNTL = 25, SYS_FLOCK = 32, SYS_FSYNC = 82, SYS_FDATASYNC = 83,
  SYS_FTRUNCATE = 46, SYS_GETPRIORITY = 141,
  SYS_PRCTL = 167, SYS_FUTEX = 98,
  SYS_FADVISE = 223, SYS_CLOCK_GETTIME = 113, SYS_EPOLL_CTL = 21,
  SYS_EPOLL_PWAIT = 22, SYS_FALLOCATE = 47, SYS_EPOLL_CREATE = 20,
  SYS_PWRITEV = 70, SYS_SYNCFS = 267, SYS_SCHED_SETATTR = 274,
  SYS_PREADV2 = 286, SYS_STATX = 291,
  SYS_OPENAT = 56, SYS_MKDIRAT = 34, SYS_UNLINKAT = 35, SYS_RENAMEAT = 38, SYS_STATFS = 43,
  SYS_READ = 63, SYS_INOTIFY_INIT = 26, SYS_INOTIFY_ADD_WATCH = 27, SYS_INOTIFY_RM_WATCH = 28,
  SYS_MINCORE = 232, SYS_SYNC_FILE_RANGE = 84, SYS_CACHESTAT = 451
};

static i64 raw_call(i64 number, i64 a, i64 b, i64 c, i64 d, i64 e, i64 f) {
  register i64 x8 __asm__("x8") = number;
  register i64 x0 __asm__("x0") = a;
  register i64 x1 __asm__("x1") = b;
  register i64 x2 __asm__("x2") = c;
  register i64 x3 __asm__("x3") = d;
  register i64 x4 __asm__("x4") = e;
  register i64 x5 __asm__("x5") = f;
  __asm__ volatile("svc #0"
                   : "+r"(x0)
                   : "r"(x8), "r"(x1), "r"(x2), "r"(x3), "r"(x4), "r"(x5)
                   : "memory", "cc");
  return x0;
}

#else
#error "no system call convention for this processor"
#endif

/* A system call that starts again when a signal interrupted it before it did anything. */
static i64 call(i64 number, i64 a, i64 b, i64 c, i64 d, i64 e, i64 f) {
  i64 result;
  do {
    result = raw_call(number, a, b, c, d, e, f);
  } while (result == -ERR_INTR);
  return result;
}

#define MSG_TRUNC 0x20
#define MSG_DONTWAIT 0x40
#define MSG_NOSIGNAL 0x4000
#define MSG_MORE 0x8000

#define EPOLL_CLOEXEC 02000000
#define EPOLL_CTL_ADD 1
#define EPOLL_CTL_DEL 2
#define EPOLL_CTL_MOD 3
#define EPOLLIN 1u
#define EPOLLOUT 4u

struct epoll_event {
  u32 events;
  u64 data;
}
#if defined(__x86_64__)
__attribute__((packed))
#endif
;

#define CLOCK_MONOTONIC 1

static i64 read_clock(void) {
  i64 now[2] = {0, 0};
  call(SYS_CLOCK_GETTIME, CLOCK_MONOTONIC, (i64)now, 0, 0, 0, 0);
  return now[0] * 1000000000 + now[1];
}

static i64 min_i64(i64 a, i64 b) { return a < b ? a : b; }

/*
 * One run of bytes that lies in several arrays. JavaScript fills a table with address and size of each
 * piece as doubles, right before the call; they become pointers in place. The layout is the kernel's
 * struct iovec. Pieces are never empty.
 */
struct piece {
  const u8 *bytes;
  i64 size;
};

union piece_slot {
  double given[2];
  struct piece piece;
};

static const struct piece *take_pieces(union piece_slot *table, i32 count) {
  i32 i;
  for (i = 0; i < count; i++) {
    double address = table[i].given[0];
    double size = table[i].given[1];
    table[i].piece.bytes = (const u8 *)(i64)address;
    table[i].piece.size = (i64)size;
  }
  return &table->piece;
}

#endif
