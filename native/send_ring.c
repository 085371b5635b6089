/*
 * Send ring: bytes for many sockets leave in one system call (io_uring).
 *
 *   jobs    | socket | at | length | result |     32-bit words; bytes[at, at + length) go to the socket
 *
 * Nothing waits: what a full socket does not take is told as a short result. All is over when the call returns,
 * so that the ring keeps neither buffers nor descriptors. It belongs to the thread that opened it.
 */
#include "shim.h"

/* Of one call. */
#define RING_JOBS_MAX 256
#define RING_JOB_WORDS 4

#define IORING_SETUP_SINGLE_ISSUER (1u << 12)
#define IORING_SETUP_DEFER_TASKRUN (1u << 13)
#define IORING_ENTER_GETEVENTS 1
#define IORING_FEAT_SINGLE_MMAP 1u
#define IORING_OFF_SQES 0x10000000L
#define IORING_OP_SEND 26
#define MAP_SHARED_POPULATE 0x8001

struct ring_offsets {
  u32 head, tail, mask, entries, flags, dropped, array, reserved;
  u64 address;
};

struct completion_offsets {
  u32 head, tail, mask, entries, overflow, completions, flags, reserved;
  u64 address;
};

struct ring_params {
  u32 submissions, completions, flags, cpu, idle, features, other_ring, reserved[3];
  struct ring_offsets submission;
  struct completion_offsets completion;
};

struct submission {
  u8 operation, flags;
  u16 priority;
  i32 descriptor;
  u64 offset, address;
  u32 length, send_flags;
  u64 user_data, unused[3];
};

struct completion {
  u64 user_data;
  i32 result;
  u32 flags;
};

struct ring {
  struct ring_params params;
  i32 descriptor;
  i64 rings_bytes, submissions_bytes;
  u8 *rings;
  struct submission *submissions;
  /* Read and written by the kernel, but only within calls of this thread. */
  volatile u32 *submission_head, *submission_tail, *completion_head, *completion_tail;
  u32 submission_mask, completion_mask;
  struct completion *completions;
};

static i64 map_ring(i64 bytes, i32 descriptor, i64 offset) {
  return raw_call(SYS_MMAP, 0, bytes, PROT_READ_WRITE, MAP_SHARED_POPULATE, descriptor, offset);
}

static void close_ring(struct ring *ring) {
  if (ring->submissions) raw_call(SYS_MUNMAP, (i64)ring->submissions, ring->submissions_bytes, 0, 0, 0, 0);
  if (ring->rings) raw_call(SYS_MUNMAP, (i64)ring->rings, ring->rings_bytes, 0, 0, 0, 0);
  raw_call(SYS_CLOSE, ring->descriptor, 0, 0, 0, 0, 0);
  raw_call(SYS_MUNMAP, (i64)ring, sizeof *ring, 0, 0, 0, 0);
}

static i64 open_ring(struct ring *ring) {
  struct ring_params *params = &ring->params;
  i64 result, submissions_end, completions_end;
  u32 i;
  params->flags = IORING_SETUP_SINGLE_ISSUER | IORING_SETUP_DEFER_TASKRUN;
  result = raw_call(SYS_IO_URING_SETUP, RING_JOBS_MAX, (i64)params, 0, 0, 0, 0);
  if (result < 0) return result;
  ring->descriptor = (i32)result;
  if (!(params->features & IORING_FEAT_SINGLE_MMAP)) return -ERR_NOSYS;
  submissions_end = params->submission.array + (i64)params->submissions * sizeof(u32);
  completions_end = params->completion.completions + (i64)params->completions * sizeof(struct completion);
  ring->rings_bytes = submissions_end > completions_end ? submissions_end : completions_end;
  result = map_ring(ring->rings_bytes, ring->descriptor, 0);
  if (result < 0) return result;
  ring->rings = (u8 *)result;
  ring->submissions_bytes = (i64)params->submissions * sizeof(struct submission);
  result = map_ring(ring->submissions_bytes, ring->descriptor, IORING_OFF_SQES);
  if (result < 0) return result;
  ring->submissions = (struct submission *)result;
  ring->submission_head = (volatile u32 *)(ring->rings + params->submission.head);
  ring->submission_tail = (volatile u32 *)(ring->rings + params->submission.tail);
  ring->submission_mask = *(u32 *)(ring->rings + params->submission.mask);
  ring->completion_head = (volatile u32 *)(ring->rings + params->completion.head);
  ring->completion_tail = (volatile u32 *)(ring->rings + params->completion.tail);
  ring->completion_mask = *(u32 *)(ring->rings + params->completion.mask);
  ring->completions = (struct completion *)(ring->rings + params->completion.completions);
  for (i = 0; i < params->submissions; i++) {
    ((u32 *)(ring->rings + params->submission.array))[i] = i;
    ring->submissions[i].operation = IORING_OP_SEND; /* all else is zero, and stays so */
    ring->submissions[i].send_flags = MSG_DONTWAIT | MSG_NOSIGNAL;
  }
  return 0;
}

/* The address of the ring, for the other calls, or -errno: the kernel is older than 6.1, or forbids it. */
EXPORT double mr_ring_open(void) {
  i64 memory = raw_call(SYS_MMAP, 0, sizeof(struct ring), PROT_READ_WRITE, MAP_PRIVATE_ANONYMOUS, -1, 0);
  struct ring *ring = (struct ring *)memory;
  i64 result;
  if (memory < 0) return (double)memory;
  ring->descriptor = -1;
  result = open_ring(ring);
  if (result == 0) return (double)memory;
  close_ring(ring);
  return (double)result;
}

static void put_job(struct ring *ring, i32 index, const i32 *job, const u8 *bytes) {
  u32 tail = *ring->submission_tail;
  struct submission *submission = &ring->submissions[tail & ring->submission_mask];
  submission->descriptor = job[0];
  submission->address = (u64)(bytes + job[1]);
  submission->length = (u32)job[2];
  submission->user_data = (u64)index;
  *ring->submission_tail = tail + 1;
}

static i32 take_results(struct ring *ring, i32 *jobs) {
  u32 head = *ring->completion_head;
  u32 tail = *ring->completion_tail;
  i32 taken = 0;
  for (; head != tail; head++, taken++) {
    struct completion *completion = &ring->completions[head & ring->completion_mask];
    jobs[completion->user_data * RING_JOB_WORDS + 3] = completion->result;
  }
  *ring->completion_head = head;
  return taken;
}

static i32 count_short(const i32 *jobs, i32 count) {
  i32 fell_short = 0, i;
  for (i = 0; i < count; i++) fell_short += jobs[i * RING_JOB_WORDS + 3] != jobs[i * RING_JOB_WORDS + 2];
  return fell_short;
}

/*
 * Sends `count` jobs, each to a socket of its own, and writes what became of each into its last word: a count or
 * -errno. Returns how many did not leave whole.
 */
EXPORT double mr_ring_send(double address, const u8 *bytes, i32 *jobs, double count) {
  struct ring *ring = (struct ring *)(i64)address;
  i32 total = (i32)count;
  i32 done = 0, i;
  for (i = 0; i < total; i++) put_job(ring, i, jobs + i * RING_JOB_WORDS, bytes);
  while (done < total) {
    i64 left = *ring->submission_tail - *ring->submission_head;
    i64 result = raw_call(SYS_IO_URING_ENTER, ring->descriptor, left, total - done, IORING_ENTER_GETEVENTS, 0, 0);
    done += take_results(ring, jobs);
    if (result < 0 && result != -ERR_INTR) break;
  }
  if (done < total) { /* No memory for it: what the kernel has not taken up is sent one by one. */
    u32 left = *ring->submission_tail - *ring->submission_head;
    *ring->submission_tail = *ring->submission_head;
    for (i = total - (i32)left; i < total; i++) {
      i32 *job = jobs + i * RING_JOB_WORDS;
      job[3] = (i32)call(SYS_SENDTO, job[0], (i64)(bytes + job[1]), job[2], MSG_DONTWAIT | MSG_NOSIGNAL, 0, 0);
    }
  }
  return (double)count_short(jobs, total);
}

EXPORT double mr_ring_close(double address) {
  close_ring((struct ring *)(i64)address);
  return 0;
}
