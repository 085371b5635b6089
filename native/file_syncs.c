/*
 * Sync threads: fdatasync beside the event loop, for syncs that somebody waits for. A direct write may come
 * first: the journal's blocks go to the device in the same hand-over, and never through the page cache.
 *
 *   JavaScript -- turn --> the slot's own thread: fdatasync -- two words on a channel --> JavaScript
 *
 * The descriptor is JavaScript's: it stays open until the result was read. The threads come with the first
 * sync that needs them and stay: they sleep in between.
 *
 * To wake a thread on a processor that sleeps takes ten times as long as on the one at hand, on a virtual
 * machine above all (3 and 35 us). So while the event loop has time to sleep, the threads follow it to its
 * processor, which it leaves to them; a loop that has more to do finds them elsewhere.
 */
#include "threads.c"

#define FILE_SYNCS_MAX 8
/* As in sync_threads.ts. */
#define DIRECT_ZERO_BYTES_MAX (256 << 10)

#if HAS_THREADS

#define TURN_JAVASCRIPT 0
#define TURN_THREAD 1

/* Processors that there may be: as many as the kernel's own table has. */
#define PROCESSORS_MAX 1024
struct processors {
  u64 bits[PROCESSORS_MAX / 64];
};

#define ANYWHERE -1
#define CLOCK_MONOTONIC 1
#define CLOCK_THREAD_CPUTIME_ID 3
/* Of the time between two syncs: a loop that worked longer than that is busy. */
#define BUSY_PERCENT 50

struct file_sync {
  i32 turn; /* passes `file` from one side to the other */
  i32 file;
  struct piece pieces[2]; /* what is written first: pages of JavaScript, then zeros */
  i64 position;
  i32 slot;
  i32 channel; /* the end that threads write to */
  i32 id;      /* the thread's, once it runs */
  i32 place;   /* the processor that it is bound to, or ANYWHERE */
  thread_id thread;
};

struct file_syncs {
  i32 ends[2];
  i64 time, worked; /* when the last sync began, and what the event loop had worked until then, in ns */
  struct processors all;
  struct file_sync slots[FILE_SYNCS_MAX];
};

static i64 read_clock(i32 clock) {
  i64 now[2] = {0, 0};
  call(SYS_CLOCK_GETTIME, clock, (i64)now, 0, 0, 0, 0);
  return now[0] * 1000000000 + now[1];
}

/* The processor where the next sync should run, seen from the event loop. */
static i32 find_place(struct file_syncs *syncs) {
  i64 time = read_clock(CLOCK_MONOTONIC);
  i64 worked = read_clock(CLOCK_THREAD_CPUTIME_ID);
  i32 is_busy = (worked - syncs->worked) * 100 > (time - syncs->time) * BUSY_PERCENT;
  u32 processor = PROCESSORS_MAX;
  syncs->time = time;
  syncs->worked = worked;
  if (!is_busy) call(SYS_GETCPU, (i64)&processor, 0, 0, 0, 0, 0);
  return processor < PROCESSORS_MAX ? (i32)processor : ANYWHERE;
}

static void move_to(struct file_syncs *syncs, struct file_sync *sync, i32 place) {
  struct processors one = {{0}};
  i32 id = __atomic_load_n(&sync->id, __ATOMIC_RELAXED);
  if (id == 0 || place == sync->place) return;
  if (place != ANYWHERE) one.bits[place / 64] = 1UL << place % 64;
  call(SYS_SCHED_SETAFFINITY, id, sizeof one, (i64)(place == ANYWHERE ? &syncs->all : &one), 0, 0, 0);
  sync->place = place;
}

#if defined(__x86_64__)
#define O_DIRECT 040000
#else
#define O_DIRECT 0200000
#endif
#define ERR_NOSPC 28

static u8 direct_zeros[DIRECT_ZERO_BYTES_MAX] __attribute__((aligned(4096)));

/* 0, or the errno. Where the file system refuses O_DIRECT, the page cache takes the bytes. */
static i32 write_directly(struct file_sync *sync) {
  i32 count = sync->pieces[1].size > 0 ? 2 : 1;
  i64 result;
  call(SYS_FCNTL, sync->file, F_SETFL, O_DIRECT, 0, 0, 0);
  result = call(SYS_PWRITEV, sync->file, (i64)sync->pieces, count, sync->position, 0, 0);
  call(SYS_FCNTL, sync->file, F_SETFL, 0, 0, 0, 0);
  if (result == -ERR_INVAL) result = call(SYS_PWRITEV, sync->file, (i64)sync->pieces, count, sync->position, 0, 0);
  if (result < 0) return (i32)-result;
  return result < sync->pieces[0].size + sync->pieces[1].size ? ERR_NOSPC : 0;
}

static void *run_file_syncs(void *given) {
  struct file_sync *sync = given;
  name_thread("sync");
  __atomic_store_n(&sync->id, (i32)call(SYS_GETTID, 0, 0, 0, 0, 0, 0), __ATOMIC_RELAXED);
  for (;;) {
    i32 words[2];
    while (__atomic_load_n(&sync->turn, __ATOMIC_ACQUIRE) == TURN_JAVASCRIPT) {
      raw_call(SYS_FUTEX, (i64)&sync->turn, FUTEX_WAIT_PRIVATE, TURN_JAVASCRIPT, 0, 0, 0);
    }
    words[0] = sync->slot;
    words[1] = sync->pieces[0].size > 0 ? write_directly(sync) : 0;
    if (words[1] == 0) words[1] = (i32)call(SYS_FDATASYNC, sync->file, 0, 0, 0, 0, 0);
    __atomic_store_n(&sync->turn, TURN_JAVASCRIPT, __ATOMIC_RELEASE);
    call(SYS_SENDTO, sync->channel, (i64)words, sizeof words, MSG_NOSIGNAL, 0, 0);
  }
  return 0;
}

#endif

/* The address of the whole, for the other calls, or -errno. */
EXPORT double mr_file_syncs_open(void) {
#if HAS_THREADS
  i64 result = call(SYS_MMAP, 0, sizeof(struct file_syncs), PROT_READ_WRITE, MAP_PRIVATE_ANONYMOUS, -1, 0);
  struct file_syncs *syncs = (struct file_syncs *)result;
  if (result < 0) return (double)result;
  result = open_channel(syncs->ends);
  if (result == 0) {
    call(SYS_SCHED_GETAFFINITY, 0, sizeof syncs->all, (i64)&syncs->all, 0, 0, 0);
    return (double)(i64)syncs;
  }
  call(SYS_MUNMAP, (i64)syncs, sizeof *syncs, 0, 0, 0, 0);
  return (double)result;
#else
  return -ERR_NOSYS;
#endif
}

/* The end of the channel that JavaScript reads. */
EXPORT double mr_file_syncs_channel(double address) {
#if HAS_THREADS
  return ((struct file_syncs *)(i64)address)->ends[0];
#else
  return -ERR_NOSYS;
#endif
}

/*
 * A free slot writes `length` bytes and `zeros`, if any, and syncs `fd`; it may need a thread first. Returns 0,
 * or -errno when there is none to be had. The result on the channel is errno of the write, or -errno of the sync.
 */
EXPORT double mr_file_syncs_begin(double address, double slot, double fd, const u8 *bytes, double length,
                                  double zeros, double position) {
#if HAS_THREADS
  struct file_syncs *syncs = (struct file_syncs *)(i64)address;
  struct file_sync *sync = &syncs->slots[(i32)slot];
  __atomic_load_n(&sync->turn, __ATOMIC_ACQUIRE);
  sync->file = (i32)fd;
  sync->pieces[0] = (struct piece){bytes, (i64)length};
  sync->pieces[1] = (struct piece){direct_zeros, (i64)zeros};
  sync->position = (i64)position;
  if (sync->thread == 0) {
    i64 result;
    sync->slot = (i32)slot;
    sync->channel = syncs->ends[1];
    sync->place = ANYWHERE;
    result = start_thread(&sync->thread, run_file_syncs, sync);
    if (result < 0) return (double)result;
  }
  move_to(syncs, sync, find_place(syncs));
  __atomic_store_n(&sync->turn, TURN_THREAD, __ATOMIC_RELEASE);
  call(SYS_FUTEX, (i64)&sync->turn, FUTEX_WAKE_PRIVATE, 1, 0, 0, 0);
  return 0;
#else
  return -ERR_NOSYS;
#endif
}
