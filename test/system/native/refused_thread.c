/*
 * An I/O thread that the system refuses at first, as it does when there are too many, can be asked for
 * again. The C library may have written an id by then, and glibc has. Prints "ok", or dies.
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
  double all = mr_io_open(), address;
  i32 channel = (i32)mr_io_channel(all);
  struct io_job *job;
  i32 words[2];
  fcntl(channel, F_SETFL, 0);
  check(mr_io_start(all, 0, 1) == -ERR_AGAIN, "a refused thread is taken for one");
  address = mr_io_start(all, 0, 1);
  check(address > 0 && asked == 2, "start again");
  job = ((struct io_thread *)(i64)address)->jobs;
  job->kind = IO_SYNC;
  job->fd = file;
  job->result = 1;
  mr_io_submit(address, 1);
  check(read(channel, words, sizeof words) == sizeof words && mr_io_collect(address) == 1, "the end of the job");
  check(job->result == 0, "the result");
  printf("ok\n");
  return 0;
}
