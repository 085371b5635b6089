/*
 * Send helper: a thread sends the first answers of a turn while the event loop still makes the later ones.
 *
 *   jobs    |-- claimed --|-- offered --|-- being written --|        as in send_ring.c
 *
 * Thread and loop claim a few jobs at a time. So the loop never waits for a thread that has not got a
 * processor yet, only for the jobs that it has begun. All is over when `mr_helper_finish` returns.
 */
#include "threads.c"

#define HELPER_BYTES_MAX (2 << 20)

#if HAS_THREADS

#define CLAIM_JOBS_MAX 8
/* Both counts are in one word, so that one exchange claims, and the thread can sleep until either changes. */
#define ONE_OFFERED (1 << 16)
#define HELPER_STOPS -1

struct helper {
  i32 jobs[RING_JOBS_MAX * RING_JOB_WORDS]; /* JavaScript writes these two */
  u8 bytes[HELPER_BYTES_MAX];
  i32 counts; /* offered * ONE_OFFERED + claimed */
  i32 done;
  double ring; /* the loop's */
  thread_id thread;
};

/* True: `word` was `expected`, and is `next` now. May fail without cause. */
static int exchange_if(i32 *word, i32 expected, i32 next) {
#ifdef __aarch64__
  /* For the built-in one a compiler calls a function of its own library, which the shim lacks. */
  i32 found, failed = 1;
  __asm__ volatile("ldaxr %w0, %2\n\tcmp %w0, %w3\n\tb.ne 1f\n\tstlxr %w1, %w4, %2\n1:"
                   : "=&r"(found), "+&r"(failed), "+Q"(*word)
                   : "r"(expected), "r"(next)
                   : "cc", "memory");
  return !failed;
#else
  return __atomic_compare_exchange_n(word, &expected, next, 1, __ATOMIC_ACQ_REL, __ATOMIC_RELAXED);
#endif
}

static void add_to(i32 *word, i32 count) {
  i32 before;
  do before = __atomic_load_n(word, __ATOMIC_RELAXED);
  while (!exchange_if(word, before, before + count));
}

/* Sends until no job is left to claim. Returns the counts that say so. */
static i32 send_offered(struct helper *helper, double ring) {
  for (;;) {
    i32 counts = __atomic_load_n(&helper->counts, __ATOMIC_ACQUIRE);
    i32 first = counts % ONE_OFFERED;
    i32 count = (i32)min_i64(counts / ONE_OFFERED - first, CLAIM_JOBS_MAX);
    if (counts == HELPER_STOPS || count == 0) return counts;
    if (!exchange_if(&helper->counts, counts, counts + count)) continue;
    mr_ring_send(ring, helper->bytes, helper->jobs + first * RING_JOB_WORDS, count);
    add_to(&helper->done, count);
  }
}

static void *run_helper(void *given) {
  struct helper *helper = given;
  double ring = mr_ring_open();
  i32 counts;
  if (ring < 0) return 0; /* the loop claims all */
  name_thread("answers");
  while ((counts = send_offered(helper, ring)) != HELPER_STOPS) {
    raw_call(SYS_FUTEX, (i64)&helper->done, FUTEX_WAKE_PRIVATE, 1, 0, 0, 0);
    raw_call(SYS_FUTEX, (i64)&helper->counts, FUTEX_WAIT_PRIVATE, counts, 0, 0, 0);
  }
  mr_ring_close(ring);
  return 0;
}

static void offer_jobs(struct helper *helper, i32 count) {
  i32 before = __atomic_load_n(&helper->counts, __ATOMIC_RELAXED) / ONE_OFFERED;
  add_to(&helper->counts, (count - before) * ONE_OFFERED);
}

/* The address of the whole, or -errno. `ring` stays the caller's, and open for longer. */
EXPORT double mr_helper_open(double ring) {
  i64 memory = call(SYS_MMAP, 0, sizeof(struct helper), PROT_READ_WRITE, MAP_PRIVATE_ANONYMOUS, -1, 0);
  struct helper *helper = (struct helper *)memory;
  i64 result;
  if (memory < 0) return (double)memory;
  helper->ring = ring;
  result = start_thread(&helper->thread, run_helper, helper);
  if (result == 0) return (double)memory;
  call(SYS_MUNMAP, memory, sizeof *helper, 0, 0, 0, 0);
  return (double)result;
}

/* The first `count` jobs are written, and may leave. */
EXPORT double mr_helper_offer(double address, double count) {
  struct helper *helper = (struct helper *)(i64)address;
  offer_jobs(helper, (i32)count);
  raw_call(SYS_FUTEX, (i64)&helper->counts, FUTEX_WAKE_PRIVATE, 1, 0, 0, 0);
  return 0;
}

/* As mr_ring_send, of `count` jobs with the offered ones. The next offer begins at the front. */
EXPORT double mr_helper_finish(double address, double count) {
  struct helper *helper = (struct helper *)(i64)address;
  i32 done;
  offer_jobs(helper, (i32)count);
  send_offered(helper, helper->ring);
  while ((done = __atomic_load_n(&helper->done, __ATOMIC_ACQUIRE)) < (i32)count) {
    raw_call(SYS_FUTEX, (i64)&helper->done, FUTEX_WAIT_PRIVATE, done, 0, 0, 0);
  }
  __atomic_store_n(&helper->done, 0, __ATOMIC_RELAXED);
  __atomic_store_n(&helper->counts, 0, __ATOMIC_RELEASE);
  return count_short(helper->jobs, (i32)count);
}

/* No job may be offered. */
EXPORT double mr_helper_close(double address) {
  struct helper *helper = (struct helper *)(i64)address;
  __atomic_store_n(&helper->counts, HELPER_STOPS, __ATOMIC_RELEASE);
  raw_call(SYS_FUTEX, (i64)&helper->counts, FUTEX_WAKE_PRIVATE, 1, 0, 0, 0);
  join_thread(helper->thread);
  call(SYS_MUNMAP, (i64)helper, sizeof *helper, 0, 0, 0, 0);
  return 0;
}

#else

EXPORT double mr_helper_open(double ring) { return -ERR_NOSYS; }
EXPORT double mr_helper_offer(double address, double count) { return -ERR_NOSYS; }
EXPORT double mr_helper_finish(double address, double count) { return -ERR_NOSYS; }
EXPORT double mr_helper_close(double address) { return -ERR_NOSYS; }

#endif
