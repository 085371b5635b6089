/*
 * Syncs of a whole file system beside the event loop: a thread for each, which ends with its sync.
 *
 * JavaScript looks whether one is over; it takes from milliseconds to seconds, so nobody waits for a wake-up.
 */
#include "threads.c"

#if HAS_THREADS

#define SYNC_RUNS 1
#define SYNC_OVER 2

struct file_system_sync {
  i32 state; /* passes `result` from the thread to JavaScript */
  i32 file;
  i64 result;
  thread_id thread;
};

static void *run_sync(void *given) {
  struct file_system_sync *sync = given;
  sync->result = call(SYS_SYNCFS, sync->file, 0, 0, 0, 0, 0);
  __atomic_store_n(&sync->state, SYNC_OVER, __ATOMIC_RELEASE);
  return 0;
}

#endif

/* The address of the sync that was begun, or -errno. */
EXPORT double mr_syncfs_begin(double fd) {
#if HAS_THREADS
  i64 result = (i64)mr_map_memory(sizeof(struct file_system_sync));
  struct file_system_sync *sync = (struct file_system_sync *)result;
  if (result < 0) return (double)result;
  sync->file = (i32)fd;
  sync->state = SYNC_RUNS;
  result = start_thread(&sync->thread, run_sync, sync);
  if (result == 0) return (double)(i64)sync;
  call(SYS_MUNMAP, (i64)sync, sizeof *sync, 0, 0, 0, 0);
  return (double)result;
#else
  return -ERR_NOSYS;
#endif
}

/* -EAGAIN while it runs; then, once, what syncfs said: its memory is gone. */
EXPORT double mr_syncfs_end(double address) {
#if HAS_THREADS
  struct file_system_sync *sync = (struct file_system_sync *)(i64)address;
  i64 result;
  if (__atomic_load_n(&sync->state, __ATOMIC_ACQUIRE) != SYNC_OVER) return -ERR_AGAIN;
  join_thread(sync->thread);
  result = sync->result;
  mr_munmap(address, sizeof *sync);
  return (double)(result == -ERR_AGAIN ? -ERR_CANCELED : result); /* nobody may ask again */
#else
  return -ERR_NOSYS;
#endif
}
