/*
 * The reactor with this program in the place of JavaScript: sockets send each other a known stream, as copied and
 * pinned bytes and as file ranges, while their input and their jobs move between three threads and the loop.
 * Half of them are cancelled on the way. Prints "ok", or dies.
 */
#define _GNU_SOURCE
#include "../../../native/shim.c"

extern int memfd_create(const char *, unsigned);
extern int printf(const char *, ...);
extern int rand(void);
extern void abort(void);

enum { SHARDS = 4, PAIRS = 48, SLABS = SHARDS * 3, STREAM_BYTES = 3 << 20, JOB_BYTES_MAX = 9000 };

struct pair {
  struct slot out, in;
  i32 job_shard, read_shard, is_running, is_watched, is_cancelled, is_done, stops;
  i64 given, received;
  union {
    struct segment first;
    u8 bytes[JOB_BYTES_MAX + 64];
  } job;
};

static struct pair pairs[PAIRS];
static struct shard *shards[SHARDS];
static u32 commands[SHARDS], events[SHARDS];
static u8 slabs[SLABS][SLAB_BYTES], stream[STREAM_BYTES];
static i32 file, done_count;

static void check(int holds, const char *what) {
  if (holds) return;
  printf("%s\n", what);
  abort();
}

static void command(i32 shard, i32 kind, void *address, i32 value) {
  shards[shard]->commands[commands[shard]++ % RING_ENTRIES] = (struct command){kind, value, (double)(i64)address};
  check(commands[shard] - (u32)(i32)mr_shard_submit((double)(i64)shards[shard], commands[shard]) < RING_ENTRIES, "full");
}

static void send_more(struct pair *pair) {
  i32 length = (i32)min_i64(1 + rand() % JOB_BYTES_MAX, STREAM_BYTES - pair->given), at, end;
  i32 range = rand() % 2 ? 0 : (i32)min_i64(rand() % 300000, STREAM_BYTES - pair->given - length);
  pair->job.first = (struct segment){length > 0 ? SEGMENT_BYTES : SEGMENT_END, length, 0};
  for (at = 0; at < length; at++) pair->job.bytes[16 + at] = stream[pair->given + at];
  end = 16 + ((length + 7) & ~7);
  if (range > 0) {
    struct segment in_file = {file, range, pair->given + length};
    struct segment pinned = {SEGMENT_PINNED, range, (double)(i64)(stream + pair->given + length)};
    *(struct segment *)(pair->job.bytes + end) = rand() % 2 ? in_file : pinned;
  }
  pair->given += length > 0 ? length + range : 1;
  pair->is_running = 1;
  pair->is_watched = rand() % 2;
  pair->out.job = (double)(i64)&pair->job;
  pair->out.job_kind = rand() % 3;
  pair->out.blocked_at = rand() % 4 == 0; /* 1: so long ago that the job is stale */
  pair->out.job_sent = 0;
  pair->out.send_state = pair->is_watched ? SEND_WATCHED : SEND_RUNNING;
  command(pair->job_shard = rand() % SHARDS, DO_SEND, &pair->out, end + (range > 0 ? 16 : 0));
}

static void on_event(i32 shard, const struct event *event) {
  struct pair *pair = &pairs[event->slot / 2];
  i32 at;
  switch (event->kind) {
  case IS_SLAB_FULL: command(shard, DO_TAKE_SLAB, slabs[event->slab], event->slab); break;
  case IS_SENT: pair->is_running = 0; break;
  case IS_STALE: if (!pair->is_cancelled) command(pair->job_shard, DO_RESUME, &pair->out, 0); break;
  case IS_FAILED: check(pair->is_cancelled && event->value == -ERR_CANCELED, "a failure"); break;
  case IS_DATA:
    for (at = 0; at < event->value; at++) check(slabs[event->slab][event->at + at] == stream[pair->received++], "a wrong byte");
    if (pair->stops > 0 || rand() % 8 != 0) break;
    pair->stops++;
    command(shard, DO_STOP_AND_TELL, &pair->in, 0);
    break;
  case IS_STOPPED:
    if (event->slot % 2 == 0) mr_close(pair->out.fd);
    else if (--pair->stops == 0 && !pair->is_done) command(pair->read_shard = rand() % SHARDS, DO_READ, &pair->in, 0);
    break;
  case IS_ENDED:
    check(pair->is_cancelled || pair->received == STREAM_BYTES, "an early end");
    done_count += !pair->is_done;
    pair->is_done = 1;
  }
}

static void drive(struct pair *pair, i32 index) {
  if (pair->is_cancelled) return;
  if (index % 2 == 1 && pair->given > index * 30000) {
    pair->is_cancelled = 1;
    command(pair->job_shard, DO_CANCEL, &pair->out, 0);
    return;
  }
  if (pair->is_running && !pair->is_watched) pair->is_running = pair->is_watched = mr_slot_watch((double)(i64)&pair->out);
  if (!pair->is_running && pair->given <= STREAM_BYTES) send_more(pair);
}

int main(void) {
  i32 index, ends[2];
  file = memfd_create("stream", 0);
  for (index = 0; index < STREAM_BYTES; index++) stream[index] = (u8)((index * 31 + (index >> 8)) % 251);
  check(mr_pwrite(file, stream, 0, STREAM_BYTES, 0) == STREAM_BYTES, "the file");
  for (index = 0; index < SHARDS; index++) shards[index] = (struct shard *)(i64)mr_shard_open((double)(i64)shards[0]);
  for (index = 0; index < SLABS; index++) command(index % SHARDS, DO_TAKE_SLAB, slabs[index], index);
  for (index = 0; index < PAIRS; index++) {
    check(mr_socket_pair(ends) == 0, "a pair");
    pairs[index].out = (struct slot){.id = 2 * index, .fd = ends[0]};
    pairs[index].in = (struct slot){.id = 2 * index + 1, .fd = ends[1]};
    command(index % SHARDS, DO_READ, &pairs[index].in, 0);
  }
  while (done_count < PAIRS) {
    for (index = 0; index < PAIRS; index++) drive(&pairs[index], index);
    mr_shard_poll((double)(i64)shards[0], 0);
    for (index = 0; index < SHARDS; index++) {
      u32 end = (u32)(i32)mr_shard_collect((double)(i64)shards[index], events[index]);
      while (events[index] != end) on_event(index, &shards[index]->events[events[index]++ % RING_ENTRIES]);
    }
  }
  for (index = SHARDS - 1; index >= 0; index--) {
    command(index, DO_QUIT, 0, 0);
    mr_shard_close((double)(i64)shards[index]);
  }
  printf("ok\n");
  return 0;
}
