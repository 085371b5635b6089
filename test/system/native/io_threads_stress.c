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

enum { THREADS = 4, JOBS = 5000, CLOSED_FD = 1 << 30, BAD_DESCRIPTOR = -9 };

static u8 pages[THREADS][JOBS_A_THREAD][4096] __attribute__((aligned(4096)));
/* What a scan and a sync have besides their page. Both read `sources`, and the sync copies it into the page. */
static struct {
  struct scan_row row;
  union piece_slot piece;
  double work[7];
  double unpacking[sizeof(struct unpacking) / 8 + 4];
} tables[THREADS][JOBS_A_THREAD];
static u8 sources[THREADS][JOBS_A_THREAD][1000];
static struct io_thread *threads[THREADS];
static u32 given[THREADS], collected[THREADS];

static void check(int holds, const char *what) {
  if (holds) return;
  printf("%s\n", what);
  abort();
}

/* A batch whose one snappy block fills the thread's room with zeros, which are no record. */
static u8 packed[HEADER_BYTES + 3 + 65 + 1 + 3 * (SCAN_UNPACKED_MAX / 64 - 1)];

static void put_i32(u8 *at, u32 value) {
  for (i32 i = 0; i < 4; i++) at[i] = (u8)(value >> (24 - 8 * i));
}

static void make_packed(const struct crc_tables *crc) {
  u8 *at = packed + HEADER_BYTES;
  *at++ = 0x80, *at++ = 0x80, *at++ = SCAN_UNPACKED_MAX >> 14;
  *at++ = 60 << 2, *at++ = 63; /* 64 literal bytes */
  for (at += 64; at < packed + sizeof packed; at += 3) at[0] = 63 << 2 | 2, at[1] = 64; /* copies of them */
  put_i32(packed + 8, sizeof packed - OVERHEAD_BYTES);
  packed[MAGIC_AT] = packed[ATTRIBUTES_AT + 1] = 2;
  put_i32(packed + RECORDS_COUNT_AT, 1);
  put_i32(packed + CRC_AT, ~crc_update(crc, ~0u, packed + ATTRIBUTES_AT, sizeof packed - ATTRIBUTES_AT));
}

static void give(i32 number, i32 file) {
  u32 count = given[number]++;
  struct io_job *job = &threads[number]->jobs[count % JOBS_A_THREAD];
  u8 *page = pages[number][count % JOBS_A_THREAD];
  u8 *source = sources[number][count % JOBS_A_THREAD];
  __auto_type table = &tables[number][count % JOBS_A_THREAD];
  double work[] = {8, 4096, 4, 1, (double)(i64)source, 1000, 100};
  page[100] = source[10] = (u8)count; /* a race with the job before, unless that was collected */
  for (i32 i = 0; i < 7; i++) table->work[i] = work[i];
  table->row.piece_count = 1;
  table->piece = (union piece_slot){{(double)(i64)source, 1000}};
  if (count % 100 == 2) {
    struct unpacking *unpacking = (struct unpacking *)table->unpacking;
    *unpacking = (struct unpacking){.block_count = 1};
    unpacking->blocks[0] = (struct packed_block){0, sizeof packed - HEADER_BYTES, KIND_SNAPPY, UNPACKED_MAX};
    table->piece = (union piece_slot){{(double)(i64)packed, sizeof packed}};
  }
  table->row.unpacking_at = count % 100 == 2 ? table->unpacking - (double *)table : 0;
  job->kind = count % 5 == 0 ? IO_TRUNCATE : count % 3;
  job->fd = count % 5 == 0 ? CLOSED_FD : file;
  job->length = 4096;
  job->position = job->kind == IO_SCAN;
  job->piece_count = job->kind == IO_SYNC ? 2 : 1;
  job->pieces[0] = (union piece_slot){{job->kind == IO_SCAN ? (double)(i64)table : (double)(i64)page, 4096}};
  job->pieces[1] = (union piece_slot){{(double)(i64)table->work, sizeof work}};
  mr_io_submit((double)(i64)threads[number], given[number]);
}

static double expected(u32 count) {
  const double results[] = {[IO_WRITE] = 4096, [IO_SYNC] = 0, [IO_SCAN] = 0};
  return count % 5 == 0 ? BAD_DESCRIPTOR : results[count % 3];
}

int main(void) {
  i32 file = memfd_create("file", 0), over = 0, number;
  double all = mr_io_open();
  i32 channel = (i32)mr_io_channel(all);
  check(all > 0, "no channel");
  mr_open();
  make_packed(&((struct io_threads *)(i64)all)->tables);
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
      u32 at = count % JOBS_A_THREAD, kind = threads[number]->jobs[at].kind;
      if (kind == IO_SYNC) check(pages[number][at][110] == (u8)count, "no copy");
      if (kind == IO_SCAN && count % 100 == 2) {
        check(((struct unpacking *)tables[number][at].unpacking)->reason == SCAN_BAD_RECORD_LENGTH, "not decompressed");
      } else if (kind == IO_SCAN) {
        check(tables[number][at].row.out[OUT_SIZE] == 1000, "no scan");
      }
      if (given[number] < JOBS) give(number, file);
    }
  }
  for (number = 0; number < THREADS; number++) mr_io_stop((double)(i64)threads[number]);
  mr_io_close(all);
  printf("ok\n");
  return 0;
}
