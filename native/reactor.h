/* What the reactor shares with JavaScript. reactor.ts has the same numbers and offsets. */
#ifndef MILLRACE_REACTOR_H
#define MILLRACE_REACTOR_H

#include "threads.c"

#define ERR_NODATA 61
#define ERR_CONNRESET 104
#define ERR_CANCELED 125

#define RING_ENTRIES 4096
#define SLAB_BYTES (256 << 10)
#define SLABS_MAX 8
#define READY_MAX 256
/* A part of a file that is read at once, to be encrypted. */
#define SCRATCH_BYTES (64 << 10)

enum { DO_READ, DO_STOP, DO_STOP_AND_TELL, DO_SEND, DO_CANCEL, DO_TAKE_SLAB, DO_QUIT, DO_RESUME };
enum {
  IS_DATA, IS_SLAB_FULL, IS_ENDED, IS_FAILED, IS_SENT, IS_STOPPED, IS_ACCEPTABLE, IS_SECURED, IS_REFUSED, IS_FILLED,
  IS_COPYING, IS_STALE
};
enum { SEND_IDLE, SEND_RUNNING, SEND_WATCHED };
/* After a JOB_YIELDING, a thread yields its CPU to clients that wait for small responses. */
enum { JOB_SMALL, JOB_LARGE, JOB_YIELDING };
enum { SEGMENT_BYTES = -1, SEGMENT_END = -2, SEGMENT_PINNED = -3 };

struct command {
  i32 kind, value;
  double address; /* of a slot, or of a slab */
};

struct event {
  u16 kind, slab;
  i32 slot, at, value;
};

/* A job is a list of segments. A SEGMENT_BYTES header is followed by its data, padded to 8 bytes. */
struct segment {
  i32 file; /* a descriptor, or SEGMENT_* */
  i32 length;
  double position; /* in the file, or the address of a SEGMENT_PINNED */
};

/* One socket. JavaScript zeroes it, and fills the first two groups. */
struct slot {
  i32 id, fd, is_listener;
  /* The job. JavaScript writes these only while `send_state` is SEND_IDLE. */
  i32 send_state, job_kind, job_sent;
  double job;
  /* Owned by the shard that runs the job. */
  i32 job_at, job_end, segment_done;
  u16 is_blocked, is_corked;
  u32 blocked_at; /* in ticks, or 0 if the job has not waited. JavaScript sets the first value. */
  /* Owned by the shard that reads. */
  u32 interest;
  i32 is_secured, tls_has_more;
  void *tls;
  u64 tls_error;
  /* An outgoing connection reads little into slabs, and the rest of a long frame into memory of its own. */
  double target;
  i32 target_left, read_max;
  /* Bytes read so far, and the count at which the shard stops until the next DO_READ (0: none). Both wrap. */
  u32 read_total, read_until;
  const struct openssl *ssl;
  i32 copies_files; /* sendfile was refused; of the shard that runs the job */
  /* Owned by the shard that reads: where the stream is within a frame, or within its length prefix. */
  i32 frame_left, prefix_bytes;
  u32 prefix;
};

struct slab {
  u8 *bytes;
  i32 id;
};

struct shard {
  struct command commands[RING_ENTRIES];
  struct event events[RING_ENTRIES];
  /* Running totals. An entry's index is its count modulo RING_ENTRIES. */
  u32 commands_done, commands_given, events_given, events_done;
  i32 sleep, has_rung, must_halt, has_halted;
  /* The remaining fields are private to the thread that runs the shard. */
  u32 events_made;
  i32 is_urgent, quiet_turns; /* of the events that are not published yet */
  i32 readers, writers; /* epoll sets; the second, and `bell`, stand in the first */
  i32 bell, loop_bell;  /* eventfds: of this shard, and of the loop's (-1: this is the loop's) */
  i32 ready_at, ready_count, is_quitting, yields;
  i32 slab_count, slab_at;
  struct slab slab, slabs[SLABS_MAX];
  struct epoll_event ready[READY_MAX];
  u64 thread;
  u8 scratch[SCRATCH_BYTES];
};

#endif
