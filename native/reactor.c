/*
 * The reactor: receives from and sends to sockets. JavaScript decides, a shard moves the bytes.
 *
 *   JavaScript -- ring of commands --> shard: epoll, recv, send, sendfile, TLS -- ring of events --> JavaScript
 *
 * One shard is run by the event loop itself, and each of the others by a thread; the code is the same. Every
 * ring has one writer and one reader, so there is no lock.
 *
 * Who owns what:
 *   a slab         the shard from DO_TAKE_SLAB to IS_SLAB_FULL; what IS_DATA names is JavaScript's at once
 *   a job          the shard from DO_SEND until `send_state` is SEND_IDLE, with its bytes, pinned memory and files
 *                  (it pauses from IS_STALE to DO_RESUME)
 *   a slot's input the shard from DO_READ to IS_STOPPED
 *   a target       the shard that reads, until IS_FILLED or IS_STOPPED
 *   descriptors    JavaScript, which closes a socket when DO_STOP_AND_TELL and DO_CANCEL have been confirmed
 * A socket's input and its job may be with different shards, unless it uses TLS.
 *
 * A shard without a free slab, or without room for events, stops reading: TCP then holds the client back.
 */
#include "tls.c"

/* Per-socket byte limits for one turn, so that no socket starves the others. */
#define READ_TURN_BYTES (1L << 20)
#define SEND_TURN_BYTES (1280L << 10)
/* Most kernels do not preempt a system call, and the event loop may be waiting for this CPU. */
#define THREAD_STEP_BYTES (256L << 10)
/* A slab with less free space counts as full. */
#define ROOM_BYTES_MIN (32 << 10)
/* One step makes no more events than this. */
#define EVENT_ROOM_MIN 8
#define WRITERS_READY_MAX 32
#define HALT_SECONDS_MAX 3
/* A thread withholds the start of a frame until the frame is whole, for this long a silence or this many turns. */
#define QUIET_MS_MAX 2
#define QUIET_TURNS_MAX 32
/* It also reports once it has fewer spare slabs than this, because only the loop gives it new ones. */
#define QUIET_SLABS_MIN 2
/* Any text, such as an HTTP request line, reads as a length above this. */
#define FRAME_BYTES_MAX (1u << 28)
#define UNFRAMED (-1)
#define SEND_PIECES_MAX 64
/* A job that has waited for about half a second sends no file range until JavaScript has checked them again. */
#define TICK_NS 125000000
#define FRESH_TICKS 4
/* No system call returns it. */
#define JOB_IS_STALE 1
/* A yield forfeits the rest of the time slice, so the slice is about one job long (bench/load, beside-ten). */
#define YIELDING_SLICE_NS 400000

enum { AWAKE, IN_EPOLL, STALLED };
/* Sentinels that replace a slot's address in epoll data. */
enum { READY_NOTHING, READY_WRITERS };

#define EPOLLET (1u << 31)
#define EVENTFD_FLAGS (04000 | 02000000)
#define IPPROTO_TCP 6
#define TCP_CORK 3
#define SHUT_WR 1

static i64 change_set(i32 set, i32 how, i32 fd, u32 events, u64 data) {
  struct epoll_event event;
  event.events = events;
  event.data = data;
  return call(SYS_EPOLL_CTL, set, how, fd, (i64)&event, 0, 0);
}

static void ring(i32 bell) {
  u64 one = 1;
  call(SYS_WRITE, bell, (i64)&one, sizeof one, 0, 0, 0);
}

static i32 has_event_room(struct shard *shard) {
  return shard->events_made - LOAD(shard->events_done) <= RING_ENTRIES - EVENT_ROOM_MIN;
}

static void post_quietly(struct shard *shard, i32 kind, i32 slot, i32 value) {
  struct event *event = &shard->events[shard->events_made++ % RING_ENTRIES];
  event->kind = (u16)kind;
  event->slab = (u16)shard->slab.id;
  event->slot = slot;
  event->at = shard->slab_at;
  event->value = value;
}

static void post(struct shard *shard, i32 kind, i32 slot, i32 value) {
  post_quietly(shard, kind, slot, value);
  shard->is_urgent = 1;
}

static void publish(struct shard *shard) {
  shard->is_urgent = shard->quiet_turns = 0;
  if (shard->events_given == shard->events_made) return;
  STORE(shard->events_given, shard->events_made);
  if (shard->loop_bell >= 0 && !EXCHANGE(shard->has_rung, 1)) ring(shard->loop_bell);
}

/* Receiving */

static void set_interest(struct shard *shard, struct slot *slot, u32 events) {
  i32 how = events == 0 ? EPOLL_CTL_DEL : slot->interest == 0 ? EPOLL_CTL_ADD : EPOLL_CTL_MOD;
  i64 result;
  i32 at;
  if (events == slot->interest) return;
  result = change_set(shard->readers, how, slot->fd, events, (u64)slot);
  if (result < 0 && events != 0) {
    post(shard, IS_FAILED, slot->id, (i32)result);
    return;
  }
  slot->interest = events;
  for (at = shard->ready_at; events == 0 && at < shard->ready_count; at++) {
    if (shard->ready[at].data == (u64)slot) shard->ready[at].data = READY_NOTHING;
  }
}

/* Epoll cannot see data buffered by TLS. Adding EPOLLOUT makes it report the socket again immediately. */
static void keep_reading(struct shard *shard, struct slot *slot) {
  set_interest(shard, slot, slot->tls_has_more ? EPOLLIN | EPOLLOUT : EPOLLIN);
}

static void stop_reading(struct shard *shard, struct slot *slot, i32 event, i64 value) {
  set_interest(shard, slot, 0);
  post(shard, event, slot->id, (i32)value);
}

static i32 has_slab(struct shard *shard) {
  if (shard->slab.bytes && SLAB_BYTES - shard->slab_at < ROOM_BYTES_MIN) {
    post_quietly(shard, IS_SLAB_FULL, 0, 0);
    shard->is_urgent |= shard->slab_count < QUIET_SLABS_MIN;
    shard->slab.bytes = 0;
  }
  if (!shard->slab.bytes && shard->slab_count > 0) {
    shard->slab = shard->slabs[--shard->slab_count];
    shard->slab_at = 0;
  }
  return shard->slab.bytes != 0;
}

static void shake_hands(struct shard *shard, struct slot *slot) {
  i64 result = tls_handshake(slot);
  if (result == -ERR_AGAIN) {
    keep_reading(shard, slot);
    return;
  }
  /* The first request may have come with the handshake's last bytes. */
  slot->is_secured = slot->tls_has_more = result == 1;
  stop_reading(shard, slot, result == 1 ? IS_SECURED : IS_REFUSED, 0);
}

/* Whether these bytes complete a frame. A stream that is not framed only gets its events a little later. */
static i32 ends_frame(struct slot *slot, const u8 *bytes, i64 count) {
  i32 has_ended = 0;
  i64 at = 0;
  while (at < count && slot->frame_left != UNFRAMED) {
    i64 step = min_i64(slot->frame_left, count - at);
    if (step == 0) {
      slot->prefix = slot->prefix << 8 | bytes[at++];
      if (++slot->prefix_bytes < 4) continue;
      slot->prefix_bytes = 0;
      slot->frame_left = slot->prefix < FRAME_BYTES_MAX ? (i32)slot->prefix : UNFRAMED;
    }
    at += step;
    slot->frame_left -= (i32)step;
    has_ended |= slot->frame_left == 0;
  }
  return has_ended || slot->frame_left == UNFRAMED;
}

/* The socket's data that JavaScript has not seen yet, if the next read can continue it. */
static struct event *open_data(struct shard *shard, struct slot *slot) {
  struct event *last = &shard->events[(shard->events_made - 1) % RING_ENTRIES];
  i32 is_withheld = shard->loop_bell >= 0 && shard->events_made != shard->events_given;
  return is_withheld && last->kind == IS_DATA && last->slot == slot->id ? last : 0;
}

static void receive(struct shard *shard, struct slot *slot) {
  i64 turn = 0, room, count;
  do {
    struct event *open = open_data(shard, slot);
    i32 at = open ? open->at + open->value : shard->slab_at;
    u8 *target = shard->slab.bytes + at;
    u32 until = LOAD(slot->read_until);
    room = SLAB_BYTES - at;
    if (until != 0) room = min_i64(room, (i32)(until - slot->read_total));
    if (room <= 0) {
      shard->is_urgent = 1;
      set_interest(shard, slot, 0);
      return;
    }
    if (slot->read_max > 0) room = min_i64(room, slot->read_max);
    count = slot->tls ? tls_receive(slot, target, room)
                      : call(SYS_RECVFROM, slot->fd, (i64)target, room, MSG_DONTWAIT, 0, 0);
    if (count == -ERR_AGAIN) break;
    if (count <= 0) {
      stop_reading(shard, slot, count == 0 ? IS_ENDED : IS_FAILED, count);
      return;
    }
    if (open) open->value += (i32)count;
    else post_quietly(shard, IS_DATA, slot->id, (i32)count);
    shard->is_urgent |= ends_frame(slot, target, count);
    shard->slab_at = (i32)(at + count + 63) & ~63; /* JavaScript reads one cache line while the next is written */
    slot->read_total += (u32)count;
    turn += count;
  } while (count == room && slot->read_max == 0 && turn < READ_TURN_BYTES && has_event_room(shard) && has_slab(shard));
  keep_reading(shard, slot);
}

/* A thread gives the socket back once the target is full. */
static void fill_target(struct shard *shard, struct slot *slot) {
  i64 room = min_i64(slot->target_left, READ_TURN_BYTES);
  i64 count = call(SYS_RECVFROM, slot->fd, (i64)slot->target, room, MSG_DONTWAIT, 0, 0);
  if (count == -ERR_AGAIN) return;
  if (count <= 0) {
    stop_reading(shard, slot, count == 0 ? IS_ENDED : IS_FAILED, count);
    return;
  }
  slot->target += (double)count;
  slot->target_left -= (i32)count;
  if (slot->target_left > 0) return;
  if (shard->loop_bell >= 0) set_interest(shard, slot, 0);
  post(shard, IS_FILLED, slot->id, 0);
}

/* Sending */

static void set_cork(struct slot *slot, i32 is_corked) {
  if (slot->is_corked == is_corked) return;
  slot->is_corked = is_corked;
  call(SYS_SETSOCKOPT, slot->fd, IPPROTO_TCP, TCP_CORK, (i64)&is_corked, sizeof is_corked, 0);
}

static const struct segment *segment_at(const struct slot *slot, i32 at) {
  return (const struct segment *)((i64)slot->job + at);
}

static i32 segment_after(const struct slot *slot, i32 at) {
  const struct segment *segment = segment_at(slot, at);
  return at + sizeof *segment + (segment->file == SEGMENT_BYTES ? (segment->length + 7) & ~7 : 0);
}

static i32 is_in_memory(const struct segment *segment) {
  return segment->file == SEGMENT_BYTES || segment->file == SEGMENT_PINNED;
}

/* Sends the segments in memory that come next, in one call. Returns the bytes sent, or -errno. */
static i64 send_memory(struct slot *slot) {
  struct piece pieces[SEND_PIECES_MAX];
  i64 message[7] = {0, 0, (i64)pieces, 0, 0, 0, 0}; /* struct msghdr */
  i64 count = 0, bytes = 0, done = slot->segment_done, flags;
  i32 at = slot->job_at;
  do {
    const struct segment *segment = segment_at(slot, at);
    const u8 *start = segment->file == SEGMENT_BYTES ? (const u8 *)(segment + 1) : (const u8 *)(i64)segment->position;
    pieces[count].bytes = start + done;
    bytes += pieces[count++].size = segment->length - done;
    done = 0;
    at = segment_after(slot, at);
    if (slot->tls) return tls_send(slot, pieces[0].bytes, bytes);
  } while (at < slot->job_end && is_in_memory(segment_at(slot, at)) && count < SEND_PIECES_MAX &&
           bytes < THREAD_STEP_BYTES);
  flags = MSG_DONTWAIT | MSG_NOSIGNAL | (at == slot->job_end ? 0 : MSG_MORE);
  message[3] = count;
  return count == 1 ? call(SYS_SENDTO, slot->fd, (i64)pieces[0].bytes, bytes, flags, 0, 0)
                    : call(SYS_SENDMSG, slot->fd, (i64)message, flags, 0, 0, 0);
}

/* Returns the bytes that were sent of the range's rest, or -errno. */
static i64 send_range(struct shard *shard, struct slot *slot, const struct segment *segment) {
  i64 left = segment->length - slot->segment_done, result;
  i64 position = (i64)segment->position + slot->segment_done;
  i32 is_last = segment_after(slot, slot->job_at) == slot->job_end;
  if (slot->tls || slot->copies_files) {
    result = call(SYS_PREAD, segment->file, (i64)shard->scratch, min_i64(left, SCRATCH_BYTES), position, 0, 0);
    if (result > 0 && slot->tls) return tls_send(slot, shard->scratch, result);
    if (result > 0) return (i64)mr_send(slot->fd, shard->scratch, 0, (double)result);
  } else {
    /* Without the cork, the few bytes after the range form a separate packet and wake the reader again. */
    if (!is_last) set_cork(slot, 1);
    if (shard->loop_bell >= 0) left = min_i64(left, THREAD_STEP_BYTES);
    result = call(SYS_SENDFILE, slot->fd, segment->file, (i64)&position, left, 0, 0);
    if (result == -ERR_INVAL || result == -ERR_NOSYS || result == -ERR_PERM || result == -ERR_OPNOTSUPP) {
      slot->copies_files = 1;
      post(shard, IS_COPYING, 0, (i32)result);
      return 0;
    }
  }
  return result == 0 ? -ERR_NODATA : result;
}

static void advance_job(struct slot *slot, i64 sent) {
  RELEASE(slot->job_sent, slot->job_sent + (i32)sent);
  slot->segment_done += (i32)sent;
  while (slot->segment_done >= segment_at(slot, slot->job_at)->length) {
    slot->segment_done -= segment_at(slot, slot->job_at)->length;
    slot->job_at = segment_after(slot, slot->job_at);
    if (slot->segment_done == 0) return;
  }
}

static u32 read_ticks(void) { return (u32)(read_clock() / TICK_NS); }

/* Returns 0 when the job is complete, -EAGAIN if it continues later, JOB_IS_STALE, or another -errno. */
static i64 send_segments(struct shard *shard, struct slot *slot) {
  i64 turn = 0, result;
  i32 is_stale = slot->blocked_at != 0 && read_ticks() - slot->blocked_at > FRESH_TICKS;
  while (slot->job_at < slot->job_end) {
    const struct segment *segment = segment_at(slot, slot->job_at);
    if (segment->file == SEGMENT_END) {
      result = slot->tls ? tls_send_end(slot) : 0;
      return result < 0 ? result : call(SYS_SHUTDOWN, slot->fd, SHUT_WR, 0, 0, 0, 0);
    }
    if (turn >= SEND_TURN_BYTES) return -ERR_AGAIN;
    if (is_stale && !is_in_memory(segment)) return JOB_IS_STALE;
    result = is_in_memory(segment) ? send_memory(slot) : send_range(shard, slot, segment);
    if (result < 0) return result;
    turn += result;
    advance_job(slot, result);
  }
  return slot->tls ? tls_flush(slot) : 0;
}

static void unblock(struct shard *shard, struct slot *slot) {
  if (slot->is_blocked) change_set(shard->writers, EPOLL_CTL_DEL, slot->fd, 0, 0);
  slot->is_blocked = 0;
}

static void end_job(struct shard *shard, struct slot *slot, i64 result) {
  i32 id = slot->id;
  unblock(shard, slot);
  if (result < 0) post(shard, IS_FAILED, id, (i32)result);
  else if (slot->tls && slot->job_kind != JOB_SMALL) tls_size_buffer(slot, 0);
  if (EXCHANGE(slot->send_state, SEND_IDLE) == SEND_WATCHED) post(shard, IS_SENT, id, 0);
}

static void yield_if_asked(struct shard *shard, i32 job_kind) {
#if HAS_THREADS
  i32 yields = job_kind == JOB_YIELDING;
  if (shard->loop_bell < 0 || job_kind == JOB_SMALL) return;
  if (shard->is_urgent) publish(shard);
  if (yields != shard->yields) give_way(yields ? YIELDING_SLICE_NS : WORK_SLICE_NS);
  shard->yields = yields;
  if (yields) raw_call(SYS_SCHED_YIELD, 0, 0, 0, 0, 0, 0);
#endif
}

static void run_job(struct shard *shard, struct slot *slot) {
  i32 job_kind = slot->job_kind;
  i64 result = send_segments(shard, slot);
  set_cork(slot, 0);
  if (result == JOB_IS_STALE) {
    unblock(shard, slot);
    slot->blocked_at = 0;
    post(shard, IS_STALE, slot->id, 0);
    return;
  }
  if (result == -ERR_AGAIN) {
    if (slot->blocked_at == 0) slot->blocked_at = read_ticks();
    result = slot->is_blocked ? 0 : change_set(shard->writers, EPOLL_CTL_ADD, slot->fd, EPOLLOUT, (u64)slot);
    slot->is_blocked = result == 0;
    if (slot->is_blocked) return;
  }
  end_job(shard, slot, result);
  yield_if_asked(shard, job_kind);
}

static void begin_job(struct shard *shard, struct slot *slot, i32 length) {
  slot->job_at = slot->segment_done = 0;
  slot->job_end = length;
  if (slot->tls && slot->job_kind != JOB_SMALL) tls_size_buffer(slot, 1);
  run_job(shard, slot);
}

static void run_writers(struct shard *shard) {
  struct epoll_event ready[WRITERS_READY_MAX];
  i64 at, count = call(SYS_EPOLL_PWAIT, shard->writers, (i64)ready, WRITERS_READY_MAX, 0, 0, 0);
  for (at = 0; at < count && has_event_room(shard); at++) run_job(shard, (struct slot *)ready[at].data);
}

/* A shard's turn */

static void run_commands(struct shard *shard) {
  u32 done = shard->commands_done, given = LOAD(shard->commands_given);
  for (; done != given && has_event_room(shard); done++) {
    const struct command *command = &shard->commands[done % RING_ENTRIES];
    struct slot *slot = (struct slot *)(i64)command->address;
    switch (command->kind) {
    case DO_READ: keep_reading(shard, slot); break;
    case DO_STOP: set_interest(shard, slot, 0); break;
    case DO_STOP_AND_TELL: stop_reading(shard, slot, IS_STOPPED, 0); break;
    case DO_SEND: begin_job(shard, slot, command->value); break;
    case DO_RESUME: run_job(shard, slot); break;
    case DO_CANCEL:
      if (slot->is_blocked) end_job(shard, slot, -ERR_CANCELED);
      post(shard, IS_STOPPED, slot->id, 0);
      break;
    case DO_QUIT: shard->is_quitting = 1; break;
    case DO_TAKE_SLAB:
      shard->slabs[shard->slab_count].bytes = (u8 *)slot;
      shard->slabs[shard->slab_count++].id = command->value;
    }
  }
  RELEASE(shard->commands_done, done);
}

static void find_ready(struct shard *shard, i32 timeout_ms) {
  i64 count = call(SYS_EPOLL_PWAIT, shard->readers, (i64)shard->ready, READY_MAX, timeout_ms, 0, 0);
  shard->ready_at = 0;
  shard->ready_count = count < 0 ? 0 : (i32)count;
}

/* Sockets that are not served stay in `ready` and go first in the next turn. */
static void run_ready(struct shard *shard) {
  while (shard->ready_at < shard->ready_count && has_event_room(shard) && has_slab(shard)) {
    u64 ready = shard->ready[shard->ready_at++].data;
    struct slot *slot = (struct slot *)ready;
    if (LOAD(shard->must_halt)) return;
    if (ready == READY_NOTHING) continue;
    if (ready == READY_WRITERS) run_writers(shard);
    else if (slot->is_listener) post(shard, IS_ACCEPTABLE, slot->id, 0);
    else if (slot->tls && !slot->is_secured) shake_hands(shard, slot);
    else if (slot->target_left > 0) fill_target(shard, slot);
    else receive(shard, slot);
  }
}

#if HAS_THREADS
static void *run_shard(void *given) {
  struct shard *shard = given;
  name_thread("network");
  give_way(WORK_SLICE_NS);
  for (;;) {
    i32 is_stalled, is_idle;
    while (LOAD(shard->must_halt)) {
      STORE(shard->has_halted, 1);
      call(SYS_FUTEX, (i64)&shard->has_halted, FUTEX_WAKE_PRIVATE, 1, 0, 0, 0);
      call(SYS_FUTEX, (i64)&shard->must_halt, FUTEX_WAIT_PRIVATE, 1, 0, 0, 0);
    }
    run_commands(shard);
    if (shard->is_quitting) return 0;
    run_ready(shard);
    is_stalled = shard->ready_at < shard->ready_count || !has_event_room(shard);
    i32 is_due = shard->is_urgent || is_stalled || shard->ready_count == 0 || shard->quiet_turns == QUIET_TURNS_MAX;
    if (is_due) publish(shard);
    else if (shard->events_given != shard->events_made) shard->quiet_turns++;
    STORE(shard->sleep, is_stalled ? STALLED : IN_EPOLL);
    is_idle = LOAD(shard->commands_given) == shard->commands_done;
    if (!is_stalled) find_ready(shard, !is_idle ? 0 : shard->quiet_turns > 0 ? QUIET_MS_MAX : -1);
    else if (is_idle || !has_event_room(shard)) {
      i64 millisecond[2] = {0, 1000000};
      raw_call(SYS_FUTEX, (i64)&shard->sleep, FUTEX_WAIT_PRIVATE, STALLED, (i64)millisecond, 0, 0);
    }
    STORE(shard->sleep, AWAKE);
  }
}
#endif

static void free_shard(struct shard *shard) {
  raw_call(SYS_CLOSE, shard->readers, 0, 0, 0, 0, 0);
  raw_call(SYS_CLOSE, shard->writers, 0, 0, 0, 0, 0);
  raw_call(SYS_CLOSE, shard->bell, 0, 0, 0, 0, 0);
  call(SYS_MUNMAP, (i64)shard, sizeof *shard, 0, 0, 0, 0);
}

/* Zeroed memory that no collector moves or frees: its address, or -errno. */
EXPORT double mr_map_memory(double size) {
  return (double)call(SYS_MMAP, 0, (i64)size, PROT_READ_WRITE, MAP_PRIVATE_ANONYMOUS, -1, 0);
}

/* Releases the physical pages. The addresses stay valid. */
EXPORT double mr_discard_memory(double address, double size) {
  return (double)call(SYS_MADVISE, (i64)address, (i64)size, 4 /* MADV_DONTNEED */, 0, 0, 0);
}

/* Returns a new shard's address, or -errno. It gets a thread if `loop` is the loop's shard, and none if `loop` is 0. */
EXPORT double mr_shard_open(double loop) {
  i64 result = (i64)mr_map_memory(sizeof(struct shard));
  struct shard *shard = (struct shard *)result;
  if (result < 0) return (double)result;
  shard->loop_bell = loop == 0 ? -1 : ((struct shard *)(i64)loop)->bell;
  shard->readers = (i32)call(SYS_EPOLL_CREATE, EPOLL_CLOEXEC, 0, 0, 0, 0, 0);
  shard->writers = (i32)call(SYS_EPOLL_CREATE, EPOLL_CLOEXEC, 0, 0, 0, 0, 0);
  shard->bell = (i32)call(SYS_EVENTFD, 0, EVENTFD_FLAGS, 0, 0, 0, 0);
  result = min_i64(min_i64(shard->readers, shard->writers), shard->bell);
  /* The eventfd is edge-triggered, so every write wakes the shard and it never has to be read. */
  if (result >= 0) result = change_set(shard->readers, EPOLL_CTL_ADD, shard->bell, EPOLLIN | EPOLLET, READY_NOTHING);
  if (result >= 0) result = change_set(shard->readers, EPOLL_CTL_ADD, shard->writers, EPOLLIN, READY_WRITERS);
#if HAS_THREADS
  if (result >= 0 && loop != 0) result = start_thread(&shard->thread, run_shard, shard);
#else
  if (loop != 0) result = -ERR_NOSYS;
#endif
  if (result < 0) free_shard(shard);
  return (double)(result < 0 ? result : (i64)shard);
}

/*
 * Parks the thread until the shard is closed, because OpenSSL frees its state at process exit. The wait has a timeout
 * because the thread may be reading from a hung disk.
 */
EXPORT double mr_shard_halt(double address) {
  struct shard *shard = (struct shard *)(i64)address;
  i64 timeout[2];
  timeout[0] = HALT_SECONDS_MAX;
  timeout[1] = 0;
  STORE(shard->must_halt, 1);
  ring(shard->bell);
  return (double)call(SYS_FUTEX, (i64)&shard->has_halted, FUTEX_WAIT_PRIVATE, 0, (i64)timeout, 0, 0);
}

/* A thread must have been given DO_QUIT. */
EXPORT double mr_shard_close(double address) {
  struct shard *shard = (struct shard *)(i64)address;
#if HAS_THREADS
  if (EXCHANGE(shard->must_halt, 0)) call(SYS_FUTEX, (i64)&shard->must_halt, FUTEX_WAKE_PRIVATE, 1, 0, 0, 0);
  if (shard->loop_bell >= 0) join_thread(shard->thread);
#endif
  free_shard(shard);
  return 0;
}

/* The epoll set that is readable while the shard has something to do. */
EXPORT double mr_shard_descriptor(double address) { return ((struct shard *)(i64)address)->readers; }

/* Commands up to this count are in the ring. The loop's shard runs them now. Returns the count of those done. */
EXPORT double mr_shard_submit(double address, double given) {
  struct shard *shard = (struct shard *)(i64)address;
  i32 sleep;
  STORE(shard->commands_given, (u32)(i64)given);
  if (shard->loop_bell < 0) run_commands(shard);
  else if ((sleep = EXCHANGE(shard->sleep, AWAKE)) == IN_EPOLL) ring(shard->bell);
  else if (sleep == STALLED) call(SYS_FUTEX, (i64)&shard->sleep, FUTEX_WAKE_PRIVATE, 1, 0, 0, 0);
  return (i32)LOAD(shard->commands_done);
}

/* The loop's shard serves the sockets that are ready. `rewinds`: nothing in its slab is needed any more. */
EXPORT double mr_shard_poll(double address, double rewinds) {
  struct shard *shard = (struct shard *)(i64)address;
  if (rewinds != 0) shard->slab_at = 0;
  if (shard->ready_at == shard->ready_count) find_ready(shard, 0);
  run_ready(shard);
  return 0;
}

/* JavaScript is done with events up to this count. Returns the count of all events. */
EXPORT double mr_shard_collect(double address, double done) {
  struct shard *shard = (struct shard *)(i64)address;
  RELEASE(shard->events_done, (u32)(i64)done);
  if (shard->loop_bell < 0) return (i32)shard->events_made;
  STORE(shard->has_rung, 0);
  return (i32)LOAD(shard->events_given);
}

/* Returns 1 if the slot's job is still running and IS_SENT will report its completion, or 0 if it is complete. */
EXPORT double mr_slot_watch(double address) {
  struct slot *slot = (struct slot *)(i64)address;
  if (EXCHANGE(slot->send_state, SEND_WATCHED) != SEND_IDLE) return 1;
  RELEASE(slot->send_state, SEND_IDLE);
  return 0;
}
