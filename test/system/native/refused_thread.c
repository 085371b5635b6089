/*
 * A sync thread that the system refuses at first, as it does when there are too many: the next sync of that slot
 * asks for it again. The C library may have written an id by then, and glibc has. Prints "ok", or dies.
 */
#define _GNU_SOURCE
#define pthread_create create_second_time
#include "../../../native/shim.c"
#undef pthread_create

extern i32 pthread_create(thread_id *, const void *, void *(*)(void *), void *);
extern long read(int, void *, unsigned long);
extern int fcntl(int, int, ...);
extern int memfd_create(const char *, unsigned);
extern int printf(const char *, ...);
extern void abort(void);

static int asked;

i32 create_second_time(thread_id *id, const void *how, void *(*run)(void *), void *argument) {
  *id = 1;
  return ++asked == 1 ? ERR_AGAIN : pthread_create(id, how, run, argument);
}

static void check(int holds, const char *what) {
  if (holds) return;
  printf("%s\n", what);
  abort();
}

int main(void) {
  i32 file = memfd_create("file", 0);
  double syncs = mr_file_syncs_open();
  i32 channel = (i32)mr_file_syncs_channel(syncs);
  i32 words[2];
  fcntl(channel, F_SETFL, 0);
  check(mr_file_syncs_begin(syncs, 0, file, 0, 0, 0, 0) == -ERR_AGAIN, "a sync without a thread");
  check(mr_file_syncs_begin(syncs, 0, file, 0, 0, 0, 0) == 0, "begin again");
  check(asked == 2, "nobody asked for a thread again: the sync would never end");
  check(read(channel, words, sizeof words) == sizeof words && words[1] == 0, "the result");
  printf("ok\n");
  return 0;
}
