/*
 * Threads: work beside the event loop, for the build by the system's compiler; TinyCC has no atomics.
 *
 * They are threads of the C library that Bun runs on, so that it knows of them (their stacks, forks, changes
 * of user), but nothing is linked: the loader finds `pthread_create` among what the process has loaded, or
 * leaves it null. A thread uses memory of JavaScript only while JavaScript holds it for that job.
 */
#ifndef MILLRACE_THREADS
#define MILLRACE_THREADS

#include "shim.h"

#define FUTEX_WAIT_PRIVATE 128
#define FUTEX_WAKE_PRIVATE 129

#if defined(__TINYC__)
#define HAS_THREADS 0
#else
#define HAS_THREADS 1

typedef u64 thread_id; /* pthread_t, on every Linux */

extern i32 pthread_create(thread_id *, const void *, void *(*)(void *), void *) __attribute__((weak));
extern i32 pthread_join(thread_id, void **) __attribute__((weak));
extern void *dlopen(const char *, i32) __attribute__((weak));
extern void *dlsym(void *, const char *) __attribute__((weak));

#define RTLD_NOW 2
#define SIG_SETMASK 2
/* Signals 32 and 33 are the C library's own: with them it tells every thread of a new user id. */
#define ALL_BUT_ITS_OWN (~(3UL << 31))

/*
 * Signals of the process are for the event loop: a new thread has the mask of the one that starts it. `id`
 * stays as it was when there is none: the C library may have written one before the kernel refuses it.
 */
static i64 start_thread(thread_id *id, void *(*run)(void *), void *argument) {
  u64 blocked = ALL_BUT_ITS_OWN;
  u64 before = 0;
  thread_id started;
  i32 error;
  if (!pthread_create || !pthread_join) return -ERR_NOSYS;
  call(SYS_RT_SIGPROCMASK, SIG_SETMASK, (i64)&blocked, (i64)&before, sizeof before, 0, 0);
  error = pthread_create(&started, 0, run, argument);
  call(SYS_RT_SIGPROCMASK, SIG_SETMASK, (i64)&before, 0, sizeof before, 0, 0);
  if (error == 0) *id = started;
  return -error;
}

#define PR_SET_NAME 15

/* What `top -H`, `perf` and /proc/PID/task call the calling thread: up to 15 bytes. */
static void name_thread(const char *name) { call(SYS_PRCTL, PR_SET_NAME, (i64)name, 0, 0, 0, 0); }

#define SCHED_BATCH 3
#define WORK_SLICE_NS 10000000

/*
 * The calling thread works through things: it never interrupts others, and gives way at once to the event
 * loop, whose slices are shorter (Linux 6.12; earlier kernels take the first half of it). It stays as nice as
 * the one that started it: the call would else set that, too.
 */
static void give_way(u64 slice_ns) {
  i64 priority = call(SYS_GETPRIORITY, 0, 0, 0, 0, 0, 0); /* 20 - nice, or -errno */
  struct {
    u32 size, policy;
    u64 flags;
    i32 nice;
    u32 priority;
    u64 runtime, deadline, period;
  } how = {48, SCHED_BATCH, 0, priority > 0 ? (i32)(20 - priority) : 0, 0, slice_ns, 0, 0};
  call(SYS_SCHED_SETATTR, 0, (i64)&how, 0, 0, 0, 0);
}

static void join_thread(thread_id id) { pthread_join(id, 0); }

#define AF_UNIX 1
#define SOCK_STREAM 1
#define SOCK_CLOEXEC 02000000
#define O_NONBLOCK 04000

/* By which threads tell the event loop of results: ends[0] is read there, ends[1] is written by them. */
static i64 open_channel(i32 *ends) {
  i64 result = call(SYS_SOCKETPAIR, AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, (i64)ends, 0, 0);
  if (result < 0) return result;
  return call(SYS_FCNTL, ends[0], F_SETFL, O_NONBLOCK, 0, 0, 0);
}

#endif

#if HAS_THREADS
#define LOAD(place) __atomic_load_n(&(place), __ATOMIC_SEQ_CST)
#define STORE(place, value) __atomic_store_n(&(place), value, __ATOMIC_SEQ_CST)
#define RELEASE(place, value) __atomic_store_n(&(place), value, __ATOMIC_RELEASE)
#if defined(__aarch64__)
/* For the builtin, compilers call a helper of their runtime library, which the shim does not link. */
#define EXCHANGE(place, value) exchange(&(place), value)
static inline i32 exchange(i32 *place, i32 value) {
  i32 before, failed;
  __asm__ volatile("1: ldaxr %w0, %2\n stlxr %w1, %w3, %2\n cbnz %w1, 1b"
                   : "=&r"(before), "=&r"(failed), "+Q"(*place) : "r"(value) : "memory");
  return before;
}
#else
#define EXCHANGE(place, value) __atomic_exchange_n(&(place), value, __ATOMIC_SEQ_CST)
#endif
#else
#define LOAD(place) (place)
#define STORE(place, value) ((place) = (value))
#define RELEASE STORE
#define EXCHANGE(place, value) exchange(&(place), value)
static i32 exchange(i32 *place, i32 value) {
  i32 before = *place;
  *place = value;
  return before;
}
#endif

/* Whether this build and this process have threads. */
EXPORT double mr_has_threads(void) {
#if HAS_THREADS
  return pthread_create && pthread_join ? 1 : 0;
#else
  return 0;
#endif
}

#endif
