/*
 * Plays the event loop against each kind of thread in the shim. Another thread may run before each atomic operation
 * and system call. wake_ups.test.ts renames the shim's `raw_call` to `kernel_call`, so that kernel.c takes its place.
 */
#include "scheduler.h"

extern int printf(const char *, ...);
extern int atoi(const char *);
static long raw_call(long, long, long, long, long, long, long);

#define pthread_create start_task
#define pthread_join join_task
#include "threads.c"

#undef LOAD
#undef STORE
#undef RELEASE
#undef EXCHANGE
#define LOAD(place) (pause_until(0, 0), (place))
#define STORE(place, value) ({ __auto_type stored = (value); pause_until(0, 0); (place) = stored; })
#define RELEASE STORE
#define EXCHANGE(place, value) ({ i32 before = LOAD(place); (place) = (value); before; })
#include "shim.c"
#include "kernel.c"

#define ADDRESS(pointer) ((double)(i64)(pointer))
#define POINTER(address) ((void *)(i64)(address))

static i32 is_readable(void *file) { return ((struct file *)file)->unread > 0; }

/* I/O threads */

static void submit_job(struct io_thread *thread, u32 number) {
  thread->jobs[number - 1].kind = IO_SCAN;
  mr_io_submit(ADDRESS(thread), number);
}

static void await_job(struct io_thread *thread, u32 number) {
  struct file *channel = &files[thread->shared->ends[0]];
  do {
    pause_until(is_readable, channel);
    channel->unread = 0;
  } while (mr_io_collect(ADDRESS(thread)) != number);
}

static void io_jobs(void) {
  static struct io_threads shared;
  file_count = 0;
  open_channel(shared.ends);
  struct io_thread *thread = POINTER(mr_io_start(ADDRESS(&shared), 0, 0));
  submit_job(thread, 1);
  submit_job(thread, 2);
  await_job(thread, 2);
  submit_job(thread, 3);
  await_job(thread, 3);
  mr_io_stop(ADDRESS(thread));
}

/* Network threads */

static struct shard *loop, *shard;
static struct slot slot;
static u32 commands, events;
static u8 slab[SLAB_BYTES];

static void open_shards(void) {
  file_count = commands = events = 0;
  loop = POINTER(mr_shard_open(0));
  shard = POINTER(mr_shard_open(ADDRESS(loop)));
  slot = (struct slot){.fd = open_file()};
}

static void command(i32 kind, i32 value, void *address) {
  shard->commands[commands++] = (struct command){kind, value, ADDRESS(address)};
  mr_shard_submit(ADDRESS(shard), commands);
}

static void await_event(i32 kind) {
  for (;;) {
    find_ready(loop, -1);
    u32 end = mr_shard_collect(ADDRESS(shard), events);
    if (end == events) continue;
    if (end != events + 1 || shard->events[events++].kind != kind) fail("an unexpected event");
    return;
  }
}

static void close_shards(void) {
  command(DO_QUIT, 0, 0);
  mr_shard_close(ADDRESS(shard));
  mr_shard_close(ADDRESS(loop));
}

/* The thread stalls if it finds the socket readable before it has a slab. */
static void receiving(void) {
  open_shards();
  make_readable(slot.fd);
  command(DO_READ, 0, &slot);
  command(DO_TAKE_SLAB, 0, slab);
  await_event(IS_DATA);
  make_readable(slot.fd);
  await_event(IS_DATA);
  close_shards();
}

static void sending(void) {
  static struct segment job[2] = {{SEGMENT_BYTES, sizeof(struct segment)}};
  open_shards();
  slot.job = ADDRESS(job);
  slot.send_state = SEND_RUNNING;
  files[slot.fd].is_full = 1;
  command(DO_TAKE_SLAB, 0, slab);
  command(DO_SEND, sizeof job, &slot);
  STORE(files[slot.fd].is_full, 0);
  if (mr_slot_watch(ADDRESS(&slot))) await_event(IS_SENT);
  if (slot.send_state != SEND_IDLE || slot.job_sent != job[0].length) fail("the job was not sent");
  close_shards();
}

/* A stalled thread sees the request only when its millisecond ends, so this one has a slab. */
static void halting(void) {
  open_shards();
  command(DO_TAKE_SLAB, 0, slab);
  mr_shard_halt(ADDRESS(shard));
  if (!shard->has_halted) fail("the thread still runs");
  close_shards();
}

/* Deno's watcher thread */

static struct watch *watch;
static struct file calls;

i32 napi_call_threadsafe_function(void *function, void *data, i32 mode) { return STORE(calls.unread, 1), 0; }

i32 napi_make_callback(env_t env, void *context, value_t self, value_t function, u64 count, const value_t *arguments,
                       value_t *result) {
  return files[watch->fd].unread--, 0;
}

static void await_drained(void) {
  while (files[watch->fd].unread > 0) {
    pause_until(is_readable, &calls);
    calls.unread = 0;
    watcher_woke_loop(watch, 0, watch, 0);
  }
}

static void watching(void) {
  static struct watch state;
  file_count = calls.unread = 0;
  *(watch = &state) = (struct watch){.fd = open_file(), .stop = open_file(), .is_armed = 1};
  start_thread(&watch->thread, run_watcher, watch);
  for (i32 frames = 2; frames > 0; frames--) {
    STORE(files[watch->fd].unread, frames);
    await_drained();
  }
  STORE(files[watch->fd].unread, 1);
  stop_watcher(watch);
}

int main(int count, char **words) {
  static const struct {
    const char *name;
    void (*run)(void);
  } SCENARIOS[] = {
    {"io_jobs", io_jobs}, {"receiving", receiving}, {"sending", sending}, {"halting", halting}, {"watching", watching},
  };
  for (u32 at = 0; at < sizeof SCENARIOS / sizeof *SCENARIOS; at++) {
    if (__builtin_strcmp(words[1], SCENARIOS[at].name) != 0) continue;
    printf("%ld schedules\n", explore(SCENARIOS[at].run, atoi(words[2])));
    return 0;
  }
  return 2;
}
