/*
 * Sender threads: parts of files go to sockets beside the event loop.
 *
 *   job    | head | range of a file | tail |     head and tail are copied, a few bytes each
 *
 * The kernel is the queue. A job's socket stands in an epoll set, armed for one event; whichever thread
 * gets the event sends until the socket is full, and arms it again, or until the job is over, and tells
 * so with two words on a channel that the event loop reads. So a slow reader holds no thread, there is
 * no lock, and a job belongs to one side at a time:
 *
 *   JavaScript -- mr_senders_send --> a thread -- arm --> another thread ... -- channel --> JavaScript
 *
 * Descriptors are JavaScript's: it closes them once it has read that the job is over, never before. To end
 * a job early it shuts the socket down.
 */
#include "threads.c"

#define SENDER_JOBS_MAX 256
#define SENDER_THREADS_MAX 16
/* Head and tail of one job together. */
#define SENDER_BYTES_MAX 1024

#if HAS_THREADS

/* After so much in one go others have their turn. */
#define TURN_BYTES_MAX (4L << 20)
/*
 * What a thread sends, and asks the disk for, in one call. Most kernels of servers interrupt no system call,
 * and the event loop may wait for this very processor: 1 MiB takes 0.2 ms to send, and to find memory for
 * 4 MiB from the disk takes milliseconds (bench/load, "cold").
 */
#define STEP_BYTES (256L << 10)
/*
 * Beside clients that wait for small answers, a thread leaves its processor after each job. That costs it
 * the rest of its slice, so the slice is about as long as a job then (bench/load, beside-ten).
 */
#define YIELDING_SLICE_NS 400000

#define FADVISE_WILLNEED 3
#define ERR_NODATA 61

/* Instead of a job: the threads shall end. */
#define STOP 0xffffffffUL
/* What a turn answers when the job is not over. Results are 0 or -errno. */
#define GOES_ON 1

#define JOB_IS_COLD 1
#define JOB_YIELDS 2

struct job {
  i32 socket, file;
  i64 position, length; /* what is left of the range */
  i64 read_to;          /* up to here the disk was asked; -1: the range is in the page cache */
  i64 read_on;          /* how much more the disk is asked for each time */
  i32 at, head, end;    /* bytes[at, head) go before the range, bytes[head, end) behind it */
  i32 yields;           /* others wait for small answers */
  i64 sent;             /* read by JavaScript at any time */
  i32 hand;             /* passes the rest from one side to the next */
  u8 bytes[SENDER_BYTES_MAX];
};

struct senders {
  i32 epoll;
  i32 near, far; /* the channel: JavaScript reads the near end */
  i32 thread_count;
  thread_id threads[SENDER_THREADS_MAX];
  struct job jobs[SENDER_JOBS_MAX];
};

static void count_sent(struct job *job, i64 bytes) {
  __atomic_store_n(&job->sent, job->sent + bytes, __ATOMIC_RELAXED);
}

/* Sends bytes[at, end). */
static i64 send_bytes(struct job *job, i32 end, i64 flags) {
  while (job->at < end) {
    i64 result = call(SYS_SENDTO, job->socket, (i64)(job->bytes + job->at), end - job->at,
                      MSG_DONTWAIT | MSG_NOSIGNAL | flags, 0, 0);
    if (result < 0) return result;
    job->at += (i32)result;
    count_sent(job, result);
  }
  return 0;
}

/* One turn: 0 when all has left, GOES_ON, -EAGAIN when the socket is full, or another -errno. */
static i64 take_turn(struct job *job) {
  i64 turn = 0;
  i64 result = send_bytes(job, job->head, MSG_MORE);
  if (result < 0) return result;
  while (job->length > 0) {
    i64 part = min_i64(job->length, STEP_BYTES);
    i64 offset = job->position;
    if (turn >= TURN_BYTES_MAX) return GOES_ON;
    if (job->read_to >= 0) {
      while (job->read_to < job->position + part + job->read_on) {
        call(SYS_FADVISE, job->file, job->read_to, STEP_BYTES, FADVISE_WILLNEED, 0, 0);
        job->read_to += STEP_BYTES;
      }
    }
    result = call(SYS_SENDFILE, job->socket, job->file, (i64)&offset, part, 0, 0);
    if (result < 0) return result;
    if (result == 0) return -ERR_NODATA; /* the file ends before the range */
    job->position += result;
    job->length -= result;
    turn += result;
    count_sent(job, result);
  }
  return send_bytes(job, job->end, 0);
}

static i64 arm(struct senders *senders, i64 how, i32 slot) {
  struct job *job = &senders->jobs[slot];
  struct epoll_event event = {EPOLLOUT | EPOLLONESHOT, (u64)slot};
  i32 socket = job->socket;
  __atomic_store_n(&job->hand, 1, __ATOMIC_RELEASE);
  return call(SYS_EPOLL_CTL, senders->epoll, how, socket, (i64)&event, 0, 0);
}

static void tell(struct senders *senders, i32 slot, i64 result) {
  i32 words[2] = {slot, (i32)result};
  call(SYS_SENDTO, senders->far, (i64)words, sizeof words, MSG_NOSIGNAL, 0, 0);
}

static void *run_sender(void *given) {
  struct senders *senders = given;
  i32 yields = 0;
  name_thread("sender");
  give_way(WORK_SLICE_NS);
  for (;;) {
    struct epoll_event event;
    struct job *job;
    i64 result;
    if (call(SYS_EPOLL_PWAIT, senders->epoll, (i64)&event, 1, -1, 0, 0) != 1) continue;
    if (event.data == STOP) return 0;
    job = &senders->jobs[event.data];
    __atomic_load_n(&job->hand, __ATOMIC_ACQUIRE);
    if (job->yields != yields) give_way(job->yields ? YIELDING_SLICE_NS : WORK_SLICE_NS);
    yields = job->yields;
    result = take_turn(job);
    if (result == -ERR_AGAIN || result == GOES_ON) {
      arm(senders, EPOLL_CTL_MOD, (i32)event.data);
      continue;
    }
    /* Closing a descriptor leaves its place in the set while the socket has another. */
    call(SYS_EPOLL_CTL, senders->epoll, EPOLL_CTL_DEL, job->socket, (i64)&event, 0, 0);
    __atomic_store_n(&job->hand, 0, __ATOMIC_RELEASE);
    tell(senders, (i32)event.data, result);
    if (yields) raw_call(SYS_SCHED_YIELD, 0, 0, 0, 0, 0, 0);
  }
}

static void close_senders(struct senders *senders) {
  /* Level-triggered and never read: every thread gets it. */
  struct epoll_event event = {EPOLLOUT, STOP};
  i32 i;
  call(SYS_EPOLL_CTL, senders->epoll, EPOLL_CTL_ADD, senders->far, (i64)&event, 0, 0);
  for (i = 0; i < senders->thread_count; i++) join_thread(senders->threads[i]);
  raw_call(SYS_CLOSE, senders->epoll, 0, 0, 0, 0, 0);
  raw_call(SYS_CLOSE, senders->far, 0, 0, 0, 0, 0);
  call(SYS_MUNMAP, (i64)senders, sizeof *senders, 0, 0, 0, 0);
}

/* The address of the whole, for the other calls, or -errno. The near end of the channel is the caller's. */
EXPORT double mr_senders_open(double thread_count) {
  i32 ends[2];
  i64 result = call(SYS_EPOLL_CREATE, EPOLL_CLOEXEC, 0, 0, 0, 0, 0);
  i64 memory;
  struct senders *senders;
  if (result < 0) return (double)result;
  memory = call(SYS_MMAP, 0, sizeof *senders, PROT_READ_WRITE, MAP_PRIVATE_ANONYMOUS, -1, 0);
  if (memory < 0) {
    raw_call(SYS_CLOSE, result, 0, 0, 0, 0, 0);
    return (double)memory;
  }
  senders = (struct senders *)memory;
  senders->epoll = (i32)result;
  senders->far = -1;
  result = open_channel(ends);
  if (result == 0) {
    senders->near = ends[0];
    senders->far = ends[1];
  }
  while (result == 0 && senders->thread_count < (i32)thread_count) {
    result = start_thread(&senders->threads[senders->thread_count], run_sender, senders);
    if (result == 0) senders->thread_count++;
  }
  if (result == 0) return (double)memory;
  if (senders->far >= 0) raw_call(SYS_CLOSE, senders->near, 0, 0, 0, 0, 0);
  close_senders(senders);
  return (double)result;
}

EXPORT double mr_senders_channel(double address) { return ((struct senders *)(i64)address)->near; }

/* A free slot is given a job; `bytes` holds head and tail. */
EXPORT double mr_senders_send(double address, double slot, const double *given, const u8 *bytes) {
  struct senders *senders = (struct senders *)(i64)address;
  struct job *job = &senders->jobs[(i32)slot];
  i32 i;
  __atomic_load_n(&job->hand, __ATOMIC_ACQUIRE);
  job->socket = (i32)given[0];
  job->file = (i32)given[1];
  job->position = (i64)given[2];
  job->length = (i64)given[3];
  job->read_to = (i32)given[4] & JOB_IS_COLD ? job->position : -1;
  job->yields = (i32)given[4] & JOB_YIELDS;
  job->read_on = (i64)given[7];
  job->at = 0;
  job->head = (i32)given[5];
  job->end = job->head + (i32)given[6];
  __atomic_store_n(&job->sent, 0, __ATOMIC_RELAXED);
  for (i = 0; i < job->end; i++) job->bytes[i] = bytes[i];
  return (double)arm(senders, EPOLL_CTL_ADD, (i32)slot);
}

EXPORT double mr_senders_sent(double address, double slot) {
  struct senders *senders = (struct senders *)(i64)address;
  return (double)__atomic_load_n(&senders->jobs[(i32)slot].sent, __ATOMIC_RELAXED);
}

/* Ends the threads; no job may be under way. */
EXPORT double mr_senders_close(double address) {
  close_senders((struct senders *)(i64)address);
  return 0;
}

#else

EXPORT double mr_senders_open(double thread_count) { return -ERR_NOSYS; }
EXPORT double mr_senders_channel(double address) { return -ERR_NOSYS; }
EXPORT double mr_senders_send(double address, double slot, const double *given, const u8 *bytes) {
  return -ERR_NOSYS;
}
EXPORT double mr_senders_sent(double address, double slot) { return -ERR_NOSYS; }
EXPORT double mr_senders_close(double address) { return -ERR_NOSYS; }

#endif
