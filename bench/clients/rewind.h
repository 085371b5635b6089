/*
 * Makes rdkafka_performance -C read for $READ_SECONDS: each partition starts again at its end. A topic that lasts so
 * long would take over 10 GB for each broker and round. The compiler includes this before the example's source.
 */
#define _GNU_SOURCE
#include <rdkafka.h>
#include <signal.h>
#include <stdlib.h>

#include "rd.h"

enum { PARTITIONS_MAX = 64 };

typedef void consume_function(rd_kafka_message_t *message, void *opaque);

static consume_function *example_consume;
static rd_ts_t first_record_at;

static void consume_and_rewind(rd_kafka_message_t *message, void *handle) {
  static int64_t ends[PARTITIONS_MAX];
  example_consume(message, NULL);
  if (message->err) return;
  if (first_record_at == 0) first_record_at = rd_clock();
  if (message->partition >= PARTITIONS_MAX) abort();
  int64_t start, *end = &ends[message->partition];
  /* This is the high watermark of the last fetch response, so it sends no request. */
  if (*end <= 0) {
    rd_kafka_get_watermark_offsets(handle, rd_kafka_topic_name(message->rkt), message->partition, &start, end);
  }
  if (message->offset + 1 == *end && rd_kafka_seek(message->rkt, message->partition, 0, 0)) abort();
}

static int consume_until_due(rd_kafka_t *handle, rd_kafka_queue_t *queue, int wait_ms, consume_function *consume) {
  /* A tenth of a second more, because the example's clock starts a little later. */
  static rd_ts_t read_microseconds;
  if (read_microseconds == 0) read_microseconds = atof(getenv("READ_SECONDS")) * 1e6 + 1e5;
  example_consume = consume;
  int count = rd_kafka_consume_callback_queue(queue, wait_ms, consume_and_rewind, handle);
  /* The example then leaves its loop and prints its totals. */
  if (first_record_at != 0 && rd_clock() - first_record_at >= read_microseconds) raise(SIGINT);
  return count;
}

/* `rk` is the example's client. */
#define rd_kafka_consume_callback_queue(queue, wait_ms, consume, opaque) consume_until_due(rk, queue, wait_ms, consume)
