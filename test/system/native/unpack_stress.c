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

enum { ROUNDS = 200000, JOBS = 4000, SIZE_MAX = 300, PACKED_MOST = 1 << 20 };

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
static void begin(double all, i32 slot, struct unpack_job *job, i32 *expected) {
  u8 *bytes = (u8 *)(job + 1);
  /* The result came through the kernel, which the sanitizer does not see. */
  i32 turn = __atomic_load_n(&((struct unpackers *)(i64)all)->slots[slot].turn, __ATOMIC_ACQUIRE);
  static u8 room[ROOM];
  struct record_walk fresh = {0};
  fresh.count = 3;
  fresh.max_timestamp = fresh.min_timestamp = fresh.first_null_key = -1;
  check(turn == 0, "a slot that works");
  job->blocks[0].start = 0;
  job->blocks[0].end = (double)make_noise(bytes);
  job->blocks[0].kind = random_below(3);
  job->blocks[0].most = UNPACKED_MAX;
  job->walk = fresh;
  *expected = unpack_and_walk(&job->walk, bytes, job->blocks, 1, room, NO_LIMIT);
  job->walk = fresh;
  mr_unpackers_begin(all, slot, 1);
}
#endif

int main(void) {
#if HAS_THREADS
  double all = mr_unpackers_open();
  i32 channel = (i32)mr_unpackers_channel(all);
  struct unpack_job *jobs[UNPACKERS_MAX];
  i32 expected[UNPACKERS_MAX];
  i32 begun = 0, over = 0, slot;
  unpack_noise();
  check(all > 0, "no channel");
  fcntl(channel, F_SETFL, 0);
  for (slot = 0; slot < UNPACKERS_MAX; slot++) {
    jobs[slot] = (struct unpack_job *)(i64)mr_unpackers_start(all, slot, PACKED_MOST);
    check((i64)jobs[slot] > 0, "no thread");
    begin(all, slot, jobs[slot], &expected[slot]);
    begun++;
  }
  while (over < begun) {
    i32 words[2];
    check(read(channel, words, sizeof words) == sizeof words, "a result");
    slot = words[0];
    check(slot >= 0 && slot < UNPACKERS_MAX, "a slot");
    check(words[1] == expected[slot], "the result of another job");
    over++;
    if (begun == JOBS) continue;
    begin(all, slot, jobs[slot], &expected[slot]);
    begun++;
  }
  mr_unpackers_close(all);
#endif
  printf("ok\n");
  return 0;
}
