/* The little that rdkafka_performance.c takes from librdkafka's private headers, which no package carries. */
#ifndef BENCH_FOREIGN_RD_H
#define BENCH_FOREIGN_RD_H

#include <stdint.h>
#include <stdio.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

#define RD_MAX(a, b) ((a) > (b) ? (a) : (b))
#define RD_MIN(a, b) ((a) < (b) ? (a) : (b))
#define rd_snprintf snprintf

/* Microseconds. */
typedef int64_t rd_ts_t;

static inline rd_ts_t rd_clock(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return (rd_ts_t)now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

#endif
