/*
 * A consumer at the end of the partition that the generator writes to. Its requests wait at the broker for the next
 * record, and each batch is timed from the moment at which it was due until it is here. Which batch was due when is
 * known from the offset in the producer's response, which may come before or after the batch itself.
 */
#ifndef BENCH_TAIL_H
#define BENCH_TAIL_H

#include <errno.h>
#include <sys/socket.h>

#include "../floors/frames.h"
#include "../floors/histogram.h"

enum {
  TAIL_PARTITION_BYTES = 1 << 20,
  TAIL_RESPONSE_MAX = 2 * TAIL_PARTITION_BYTES,
  TAIL_BEHIND_MAX = 1 << 16, /* batches; a power of two */
};

typedef struct {
  int fd, is_verified;
  uint32_t correlation, batch_records;
  uint64_t offset;     /* of the next record */
  uint64_t heard_at;   /* the last response */
  uint8_t request[512];
  size_t request_size, offset_at, error_at;
  uint8_t *in;
  size_t have;
  /* By number of the batch, round and round; 0: not known yet. */
  uint64_t due[TAIL_BEHIND_MAX], arrived[TAIL_BEHIND_MAX];
  uint64_t unseen; /* batches that were acknowledged and are not here */
  Histogram latency;
  const char *problem;
} Tail;

static void tail_ask(Tail *tail) {
  put32(tail->request + 8, ++tail->correlation);
  put64(tail->request + tail->offset_at, tail->offset);
  ssize_t sent = send(tail->fd, tail->request, tail->request_size, MSG_NOSIGNAL);
  if (sent != (ssize_t)tail->request_size) die("the consumer's request was not taken: %s", strerror(errno));
}

/* Whether the latency of what was due then is wanted. */
static int is_counted(uint64_t due);

/* One of the two moments; the second one makes a latency of them. */
static void tail_match(Tail *tail, uint64_t base_offset, uint64_t due, uint64_t arrived) {
  uint64_t slot = base_offset / tail->batch_records % TAIL_BEHIND_MAX;
  if (due == 0) due = tail->due[slot];
  if (arrived == 0) arrived = tail->arrived[slot];
  int is_whole = due != 0 && arrived != 0;
  if (arrived == 0) tail->unseen++;
  if (tail->due[slot] != 0) tail->unseen--;
  if (is_whole && is_counted(due)) histogram_add(&tail->latency, arrived - due);
  tail->due[slot] = is_whole ? 0 : due;
  tail->arrived[slot] = is_whole ? 0 : arrived;
}

static void tail_take(Tail *tail, uint64_t now) {
  const uint8_t *end = tail->in + tail->have;
  if (get32(tail->in + 4) != tail->correlation) tail->problem = "the consumer got another response";
  if (get16(tail->in + tail->error_at) != 0) tail->problem = "the consumer's fetch was refused";
  if (tail->problem != NULL) return;
  uint32_t aborted, records;
  const uint8_t *at = tail->in + tail->error_at + 2 + 24; /* error, high watermark, stable, log start */
  at = get_uvarint(at, &aborted) + 4;
  at = get_uvarint(at, &records);
  while (at + BATCH_RECORDS_AT <= end) {
    size_t size = 12 + (size_t)get32(at + BATCH_LENGTH_AT);
    if (at + size > end) break;
    if (get64(at) != tail->offset) tail->problem = "the consumer got another offset than it asked for";
    if (!tail->is_verified && !batch_crc_is_right(at, size)) tail->problem = "a consumed batch fails its CRC";
    tail->is_verified = 1;
    tail_match(tail, tail->offset, 0, now);
    tail->offset += tail->batch_records;
    at += size;
  }
}

static void tail_receive(Tail *tail) {
  for (;;) {
    ssize_t got = recv(tail->fd, tail->in + tail->have, TAIL_RESPONSE_MAX - tail->have, 0);
    if (got == 0) die("the broker closed the consumer's connection");
    if (got < 0) {
      if (errno == EAGAIN) return;
      die("recv: %s", strerror(errno));
    }
    tail->have += (size_t)got;
    if (tail->have < 4 || tail->have < 4 + (size_t)get32(tail->in)) continue;
    tail->heard_at = now_ns();
    tail_take(tail, tail->heard_at);
    tail->have = 0;
    if (tail->problem != NULL) return;
    tail_ask(tail);
  }
}

#endif
