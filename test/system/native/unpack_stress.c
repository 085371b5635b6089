/*
 * Unpacking under the sanitizers. First noise, and streams that are damaged, each in memory of its very size:
 * a read or write beyond it ends the program. Then threads, many jobs at once, each with the result that the
 * same bytes have within the call. Prints "ok", or dies. The C library is linked here: the sanitizer needs it.
 *
 *   cc -g -O1 -fsanitize=address,undefined -o stress test/system/native/unpack_stress.c && ./stress
 */
#define _GNU_SOURCE
#include "../../../native/shim.c"

extern long read(int, void *, unsigned long);
extern int fcntl(int, int, ...);
extern void *malloc(unsigned long);
extern void free(void *);
extern int printf(const char *, ...);
extern void abort(void);

enum { ROUNDS = 200000, JOBS = 4000, SIZE_MAX = 300, THREADS = 8 };

static u64 state = 88172645463325252UL;
static u32 random_below(u32 below) {
  state ^= state << 13;
  state ^= state >> 7;
  state ^= state << 17;
  return (u32)(state >> 11) % below;
}

static void check(int holds, const char *what) {
  if (holds) return;
  printf("%s\n", what);
  abort();
}

/* Streams that begin well and go on with anything: short lengths and distances come often. */
static i64 make_noise(u8 *bytes) {
  i64 size = 1 + random_below(SIZE_MAX);
  i64 i;
  for (i = 0; i < size; i++) bytes[i] = (u8)(random_below(3) ? random_below(24) : random_below(256));
  return size;
}

static void unpack_noise(void) {
  u8 *room = malloc(ROOM);
  i32 round;
  for (round = 0; round < ROUNDS; round++) {
    u8 noise[SIZE_MAX];
    i64 size = make_noise(noise);
    i64 most = 1 + random_below(5000);
    u8 *exact = malloc(size);
    u8 *out = malloc(most + 2 * STEP);
    i64 i;
    for (i = 0; i < size; i++) exact[i] = noise[i];
    check(unpack_snappy(exact, exact + size, out, most) <= most, "more than was wanted");
    check(unpack_lz4(exact, exact + size, out, most) <= most, "more than was wanted");
    free(exact);
    free(out);
  }
  free(room);
}

#if HAS_THREADS
static struct unpacker {
  struct io_thread *thread;
  struct record_walk walk;
  struct packed_block block;
  u8 bytes[SIZE_MAX], room[ROOM];
  i32 expected, given, done;
} unpackers[THREADS];

static void begin(struct unpacker *own) {
  struct io_job *job = &own->thread->jobs[own->given % JOBS_A_THREAD];
  void *pieces[4] = {&own->walk, own->bytes, &own->block, own->room};
  struct record_walk fresh = {0};
  i32 at;
  fresh.count = 3;
  fresh.max_timestamp = fresh.min_timestamp = fresh.first_null_key = -1;
  own->block.end = (double)make_noise(own->bytes);
  own->block.kind = random_below(3);
  own->block.most = UNPACKED_MAX;
  own->walk = fresh;
  own->expected = unpack_and_walk(&own->walk, own->bytes, &own->block, 1, own->room, NO_LIMIT);
  own->walk = fresh;
  job->kind = IO_UNPACK;
  job->length = 1;
  job->piece_count = 4;
  for (at = 0; at < 4; at++) {
    ((double *)job->pieces)[2 * at] = (double)(i64)pieces[at];
    ((double *)job->pieces)[2 * at + 1] = 1;
  }
  mr_io_submit((double)(i64)own->thread, ++own->given);
}
#endif

int main(void) {
#if HAS_THREADS
  double all = mr_io_open();
  i32 channel = (i32)mr_io_channel(all);
  i32 begun, over = 0, number;
  unpack_noise();
  fcntl(channel, F_SETFL, 0);
  for (begun = 0; begun < THREADS; begun++) {
    unpackers[begun].thread = (struct io_thread *)(i64)mr_io_start(all, begun, 0);
    check((i64)unpackers[begun].thread > 0, "no thread");
    begin(&unpackers[begun]);
  }
  while (over < begun) {
    struct unpacker *own;
    i32 words[2];
    check(read(channel, words, sizeof words) == sizeof words, "a result");
    own = &unpackers[words[0]];
    if (mr_io_collect((double)(i64)own->thread) == own->done) continue;
    check(own->thread->jobs[own->done++ % JOBS_A_THREAD].result == own->expected, "the result of another job");
    over++;
    if (begun == JOBS) continue;
    begin(own);
    begun++;
  }
  for (number = 0; number < THREADS; number++) mr_io_stop((double)(i64)unpackers[number].thread);
  mr_io_close(all);
#endif
  printf("ok\n");
  return 0;
}
