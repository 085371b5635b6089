/*
 * I/O threads: they make the system calls that may wait for a disk, and verify and copy records.
 *
 *   JavaScript -- a ring of jobs for each thread --> the thread -- its number on a channel --> JavaScript
 *
 * A job, with its descriptor and its pieces, is the thread's from `mr_io_submit` until `mr_io_collect` has
 * counted it. A thread starts with its first job and stays until `mr_io_stop`: it sleeps in between.
 */
#include "threads.c"

/* As in io_threads.ts. */
#define JOBS_A_THREAD 64
#define PIECES_A_JOB 52
#define DIRECT_ZERO_BYTES_MAX (256 << 10)

enum {
  IO_WRITE, IO_SYNC, IO_SCAN, IO_OPEN, IO_CLOSE, IO_MAKE_DIRECTORY, IO_RENAME, IO_UNLINK, IO_STAT,
  IO_FREE_BYTES, IO_TRUNCATE, IO_ALLOCATE, IO_SYNC_FILE_SYSTEM, IO_UNPACK, IO_SYNC_TOGETHER,
  IO_WRITE_BACK
};

#if HAS_THREADS

#define NO_LIMIT (1L << 62)
/* As UNPACKED_NOW_BYTES_MAX in batch_preparation.ts. */
#define SCAN_UNPACKED_MAX (128 << 10)

struct io_job {
  double kind, fd, position, length, flags, piece_count, result, unused;
  double out[16];
  union piece_slot pieces[PIECES_A_JOB];
};

struct io_thread {
  struct io_job jobs[JOBS_A_THREAD];
  /* Running totals. A job's index is its count modulo JOBS_A_THREAD. */
  u32 given, done;
  i32 is_asleep, has_rung, is_quitting;
  i32 number;
  i32 role; /* 0: file work, 1: syncs, 2: scans. It only names the thread */
  i32 channel; /* the end that threads write to */
  thread_id thread;
  const struct io_threads *shared;
  u8 room[SCAN_UNPACKED_MAX + 2 * STEP]; /* resident only after a scan has decompressed into it */
};

struct io_threads {
  i32 ends[2];
  struct crc_tables tables;
  u8 zeros[DIRECT_ZERO_BYTES_MAX] __attribute__((aligned(4096)));
};

#define O_CLOEXEC 02000000
#define AT_FDCWD -100

/* As `describe` in page_work.ts lays it out. */
struct page_work {
  double checked_start, checked_end, checksum_at, copy_count;
  struct {
    double address, size, at;
  } copies[];
};

static void finish_pages(u8 *pages, const struct page_work *work, const struct crc_tables *tables) {
  u32 crc;
  i32 i;
  for (i = 0; i < (i32)work->copy_count; i++) {
    mr_copy(pages + (i64)work->copies[i].at, (const u8 *)(i64)work->copies[i].address, 0, work->copies[i].size);
  }
  crc = (u32)(i64)mr_crc32c(pages, work->checked_start, work->checked_end, 0, (double)(i64)tables);
  for (i = 0; i < 4; i++) pages[(i64)work->checksum_at + i] = (u8)(crc >> (24 - 8 * i));
}

/* As in scan_list.ts. The pieces of all batches follow the last row, and then the unpackings. */
struct scan_row {
  double out[16], reason, piece_count;
  double unpacking_at; /* in words from the first row; 0: none */
};

struct unpacking {
  struct record_walk walk; /* JavaScript leaves it zeroed */
  double walk_padding[16 - sizeof(struct record_walk) / 8], reason, block_count;
  struct packed_block blocks[];
};

static void unpack_row(const struct scan_row *row, struct unpacking *unpacking, const u8 *batch, u8 *room) {
  struct record_walk *walk = &unpacking->walk;
  walk->base_timestamp = row->out[OUT_BASE_TIMESTAMP];
  walk->count = row->out[OUT_RECORDS_COUNT];
  walk->max_timestamp = walk->min_timestamp = walk->first_null_key = -1;
  unpacking->reason = unpack_and_walk(walk, batch + HEADER_BYTES, unpacking->blocks, (i32)unpacking->block_count, room,
                                      SCAN_UNPACKED_MAX);
}

static i64 scan_rows(struct scan_row *rows, i64 count, i32 flags, const struct crc_tables *tables, u8 *room) {
  union piece_slot *slots = (union piece_slot *)(rows + count);
  i64 i;
  for (i = 0; i < count; i++) {
    i32 piece_count = (i32)rows[i].piece_count;
    const struct piece *pieces = take_pieces(slots, piece_count);
    rows[i].reason = scan_batch(rows[i].out, flags, pieces, piece_count, tables);
    if (rows[i].reason != SCAN_OK) rows[i].unpacking_at = 0;
    if (rows[i].unpacking_at != 0) {
      unpack_row(&rows[i], (struct unpacking *)((double *)rows + (i64)rows[i].unpacking_at), pieces[0].bytes, room);
    }
    slots += piece_count;
  }
  return 0;
}

static i64 timed(struct io_job *job, i64 began, i64 result) {
  job->out[0] = (double)(read_clock() - began) / 1e6;
  return result;
}

#define SYNC_FILE_RANGE_WRITE 2
#define SYNC_FILE_RANGE_WAIT_AFTER 4

/*
 * The first fdatasync commits the file system, and the others find their metadata committed. Where sync_file_range is
 * refused, each fdatasync does all its work itself. A wait takes a writeback's error from the fdatasync, so it counts.
 */
static i64 sync_together(const i32 *fds, i64 count) {
  i64 i, started = 0, result = 0;
  while (started < count && call(SYS_SYNC_FILE_RANGE, fds[started], 0, 0, SYNC_FILE_RANGE_WRITE, 0, 0) == 0) started++;
  for (i = 0; i < started && result == 0; i++) {
    result = call(SYS_SYNC_FILE_RANGE, fds[i], 0, 0, SYNC_FILE_RANGE_WAIT_AFTER, 0, 0);
  }
  for (i = 0; i < count && result == 0; i++) result = call(SYS_FDATASYNC, fds[i], 0, 0, 0, 0, 0);
  return result;
}

#define STATX_BASIC_STATS 0x7ff
#define S_IFMT 0170000
#define S_IFDIR 0040000

static i64 stat_path(const u8 *path, double *out) {
  struct {
    u32 before_mode[7];
    u16 mode;
    u64 inode, size, before_modified[8];
    i64 modified_seconds;
    u32 modified_ns;
    u64 rest[16];
  } stat;
  i64 result = call(SYS_STATX, AT_FDCWD, (i64)path, 0, STATX_BASIC_STATS, (i64)&stat, 0);
  if (result < 0) return result;
  out[0] = (double)(i64)stat.size;
  out[1] = (stat.mode & S_IFMT) == S_IFDIR;
  out[2] = (double)(stat.modified_seconds * 1000 + stat.modified_ns / 1000000);
  return 0;
}

static i64 free_bytes(const u8 *path) {
  struct {
    i64 type, block_bytes, blocks, free_blocks, available_blocks, files, free_files, id, name_max, fragment_bytes, rest[5];
  } stat;
  i64 result = call(SYS_STATFS, (i64)path, (i64)&stat, 0, 0, 0, 0);
  return result < 0 ? result : stat.available_blocks * stat.fragment_bytes;
}

/* As in file_modes.ts. */
#define FILE_MODE 0600
#define DIRECTORY_MODE 0700

/* JobKind in io_threads.ts documents the inputs and results of each kind. */
static i64 run_io_job(const struct io_threads *shared, struct io_job *job, u8 *room) {
  i32 fd = (i32)job->fd, count = (i32)job->piece_count, flags = (i32)job->flags;
  i64 position = (i64)job->position, length = (i64)job->length, began, result;
  const struct piece *pieces = take_pieces(job->pieces, count);
  i64 path = (i64)pieces[0].bytes;
  switch ((i32)job->kind) {
  case IO_WRITE:
    began = read_clock();
    return timed(job, began, call(SYS_PWRITEV, fd, (i64)pieces, count, position, 0, 0));
  case IO_SYNC:
    if (count > 1) finish_pages((u8 *)pieces[0].bytes, (const struct page_work *)pieces[1].bytes, &shared->tables);
    began = read_clock();
    result = count > 0 ? write_directly(fd, pieces[0], shared->zeros, length, position) : 0;
    return timed(job, began, result != 0 ? result : call(SYS_FDATASYNC, fd, 0, 0, 0, 0, 0));
  case IO_SYNC_TOGETHER:
    began = read_clock();
    return timed(job, began, sync_together((const i32 *)pieces[0].bytes, length));
  case IO_WRITE_BACK:
    began = read_clock();
    flags = SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER;
    return timed(job, began, call(SYS_SYNC_FILE_RANGE, fd, position, length, flags, 0, 0));
  case IO_SCAN: return scan_rows((struct scan_row *)pieces[0].bytes, position, flags, &shared->tables, room);
  case IO_OPEN: return call(SYS_OPENAT, AT_FDCWD, path, flags | O_CLOEXEC, FILE_MODE, 0, 0);
  case IO_CLOSE: return (i64)mr_close(fd);
  case IO_MAKE_DIRECTORY: return call(SYS_MKDIRAT, AT_FDCWD, path, DIRECTORY_MODE, 0, 0, 0);
  case IO_RENAME: return call(SYS_RENAMEAT, AT_FDCWD, path, AT_FDCWD, (i64)pieces[1].bytes, 0, 0);
  case IO_UNLINK: return call(SYS_UNLINKAT, AT_FDCWD, path, 0, 0, 0, 0);
  case IO_STAT: return stat_path(pieces[0].bytes, job->out);
  case IO_FREE_BYTES: return free_bytes(pieces[0].bytes);
  case IO_TRUNCATE: return call(SYS_FTRUNCATE, fd, length, 0, 0, 0, 0);
  case IO_ALLOCATE: return call(SYS_FALLOCATE, fd, flags, position, length, 0, 0);
  case IO_SYNC_FILE_SYSTEM: return call(SYS_SYNCFS, fd, 0, 0, 0, 0, 0);
  case IO_UNPACK:
    return unpack_and_walk((struct record_walk *)pieces[0].bytes, pieces[1].bytes,
                           (const struct packed_block *)pieces[2].bytes, (i32)length, (u8 *)pieces[3].bytes, NO_LIMIT);
  }
  return -ERR_INVAL;
}

static void *run_io_thread(void *given) {
  struct io_thread *thread = given;
  i32 words[2] = {thread->number, 0};
  u32 done;
  name_thread(thread->role == 0 ? "io" : thread->role == 1 ? "sync" : "scan");
  for (done = 0;; done++) {
    struct io_job *job = &thread->jobs[done % JOBS_A_THREAD];
    while (LOAD(thread->given) == done) {
      /* The thread sleeps on the flag, because a submit whose job has already run may still clear it. */
      STORE(thread->is_asleep, 1);
      if (LOAD(thread->given) == done) raw_call(SYS_FUTEX, (i64)&thread->is_asleep, FUTEX_WAIT_PRIVATE, 1, 0, 0, 0);
      STORE(thread->is_asleep, 0);
    }
    if (LOAD(thread->is_quitting)) break;
    job->result = (double)run_io_job(thread->shared, job, thread->room);
    STORE(thread->done, done + 1);
    if (EXCHANGE(thread->has_rung, 1)) continue;
    call(SYS_SENDTO, thread->channel, (i64)words, sizeof words, MSG_NOSIGNAL, 0, 0);
  }
  return 0;
}

#endif

/* The address of what all threads share, or -errno. */
EXPORT double mr_io_open(void) {
#if HAS_THREADS
  i64 result = (i64)mr_map_memory(sizeof(struct io_threads));
  struct io_threads *threads = (struct io_threads *)result;
  if (result < 0) return (double)result;
  result = open_channel(threads->ends);
  if (result == 0) {
    mr_crc_prepare((double)(i64)&threads->tables, 0);
    return (double)(i64)threads;
  }
  call(SYS_MUNMAP, (i64)threads, sizeof *threads, 0, 0, 0, 0);
  return (double)result;
#else
  return -ERR_NOSYS;
#endif
}

/* The end of the channel that JavaScript reads. */
EXPORT double mr_io_channel(double address) {
#if HAS_THREADS
  return ((struct io_threads *)(i64)address)->ends[0];
#else
  return -ERR_NOSYS;
#endif
}

/* Starts a thread that signals with `number` on the channel. Returns its address (also its ring's), or -errno. */
EXPORT double mr_io_start(double address, double number, double role) {
#if HAS_THREADS
  i64 result = (i64)mr_map_memory(sizeof(struct io_thread));
  struct io_thread *thread = (struct io_thread *)result;
  if (result < 0) return (double)result;
  thread->number = (i32)number;
  thread->role = (i32)role;
  thread->shared = (struct io_threads *)(i64)address;
  thread->channel = thread->shared->ends[1];
  result = start_thread(&thread->thread, run_io_thread, thread);
  if (result == 0) return (double)(i64)thread;
  call(SYS_MUNMAP, (i64)thread, sizeof *thread, 0, 0, 0, 0);
  return (double)result;
#else
  return -ERR_NOSYS;
#endif
}

/* Jobs up to this count are in the thread's ring. */
EXPORT double mr_io_submit(double thread_address, double given) {
#if HAS_THREADS
  struct io_thread *thread = (struct io_thread *)(i64)thread_address;
  STORE(thread->given, (u32)(i64)given);
  if (EXCHANGE(thread->is_asleep, 0)) call(SYS_FUTEX, (i64)&thread->is_asleep, FUTEX_WAKE_PRIVATE, 1, 0, 0, 0);
#endif
  return 0;
}

/* Returns the count of completed jobs. The thread signals the next completion on the channel. */
EXPORT double mr_io_collect(double thread_address) {
#if HAS_THREADS
  struct io_thread *thread = (struct io_thread *)(i64)thread_address;
  STORE(thread->has_rung, 0);
  return (i32)LOAD(thread->done);
#else
  return 0;
#endif
}

/* Ends and frees a thread that has no job. */
EXPORT double mr_io_stop(double thread_address) {
#if HAS_THREADS
  struct io_thread *thread = (struct io_thread *)(i64)thread_address;
  STORE(thread->is_quitting, 1);
  mr_io_submit(thread_address, (i32)(LOAD(thread->given) + 1));
  join_thread(thread->thread);
  mr_munmap(thread_address, sizeof *thread);
#endif
  return 0;
}

/* After the last `mr_io_stop`. JavaScript closes the end of the channel that it reads. */
EXPORT double mr_io_close(double address) {
#if HAS_THREADS
  mr_close(((struct io_threads *)(i64)address)->ends[1]);
  mr_munmap(address, sizeof(struct io_threads));
#endif
  return 0;
}
