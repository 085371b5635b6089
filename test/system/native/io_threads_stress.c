/*
 * I/O threads under ThreadSanitizer: each ring is kept full of writes, syncs and scans, every fifth job with a
 * descriptor that is none. Prints "ok", or dies. The C library is linked here: the sanitizer needs it.
 *
 *   cc -g -O1 -fsanitize=thread -o stress test/system/native/io_threads_stress.c && ./stress
 */
#define _GNU_SOURCE
#include "../../../native/shim.c"

extern long read(int, void *, unsigned long);
extern int fcntl(int, int, ...);
extern int memfd_create(const char *, unsigned);
extern int printf(const char *, ...);
extern void abort(void);

enum { THREADS = 4, JOBS = 5000, CLOSED_FD = 1 << 30, BAD_DESCRIPTOR = -9, TOO_SMALL = 2 };

static u8 pages[THREADS][JOBS_A_THREAD][4096] __attribute__((aligned(4096)));
static struct io_thread *threads[THREADS];
static u32 given[THREADS], collected[THREADS];

static void check(int holds, const char *what) {
  if (holds) return;
  printf("%s\n", what);
  abort();
}

static void give(i32 number, i32 file) {
  u32 count = given[number]++;
  struct io_job *job = &threads[number]->jobs[count % JOBS_A_THREAD];
  u8 *page = pages[number][count % JOBS_A_THREAD];
  page[100] = (u8)count; /* a race with the scan of the job before, unless that was collected */
  job->kind = count % 5 == 0 ? IO_TRUNCATE : count % 3;
  job->fd = count % 5 == 0 ? CLOSED_FD : file;
  job->length = 4096;
  job->piece_count = 1;
  job->pieces[0].given[0] = (double)(i64)page;
  job->pieces[0].given[1] = 4096;
  mr_io_submit((double)(i64)threads[number], given[number]);
}

static double expected(u32 count) {
  const double results[] = {[IO_WRITE] = 4096, [IO_SYNC] = 0, [IO_SCAN] = TOO_SMALL};
  return count % 5 == 0 ? BAD_DESCRIPTOR : results[count % 3];
}

int main(void) {
  i32 file = memfd_create("file", 0), over = 0, number;
  double all = mr_io_open();
  i32 channel = (i32)mr_io_channel(all);
  check(all > 0, "no channel");
  mr_open();
  fcntl(channel, F_SETFL, 0);
  for (number = 0; number < THREADS; number++) {
    threads[number] = (struct io_thread *)(i64)mr_io_start(all, number, number == 0);
    /* The last two go to sleep after each job. */
    while (given[number] < (number < 2 ? JOBS_A_THREAD : 1)) give(number, file);
  }
  while (over < THREADS * JOBS) {
    i32 words[2];
    u32 done;
    check(read(channel, words, sizeof words) == sizeof words, "a result");
    number = words[0];
    done = (u32)mr_io_collect((double)(i64)threads[number]);
    for (; collected[number] != done; collected[number]++, over++) {
      u32 count = collected[number];
      check(threads[number]->jobs[count % JOBS_A_THREAD].result == expected(count), "the result of another job");
      if (given[number] < JOBS) give(number, file);
    }
  }
  for (number = 0; number < THREADS; number++) mr_io_stop((double)(i64)threads[number]);
  mr_io_close(all);
  printf("ok\n");
  return 0;
}
