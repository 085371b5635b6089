/*
 * An application on librdkafka that writes all the time, idempotent and with acks=all, to every partition of a topic.
 * Each partition has its own producer, which has no other traffic from which it could learn of a new leader.
 *
 *   gap_probe SERVERS TOPIC [KEY=VALUE...]
 *
 * Apart from idempotence and the settings given, librdkafka runs at its defaults.
 *
 * After SIGUSR1 it waits until each partition has acknowledged a record sent after the signal. Then it prints
 * "report N: MS FAILED": the longest time that a partition went without an acknowledgement since the last report, and
 * how many records have failed.
 */
#include <rdkafka.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

enum { PARTITIONS = 3, EVERY_MS = 5, VALUE_BYTES = 100 };

static volatile sig_atomic_t asked;
static long acknowledged_ms[PARTITIONS], completed[PARTITIONS], gap_ms, failed;

static long now_ms(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static void ask(int signal) { asked++; }

static void delivered(rd_kafka_t *producer, const rd_kafka_message_t *message, void *unused) {
  if (message->err) {
    failed++;
    return;
  }
  long now = now_ms(), *last = &acknowledged_ms[message->partition];
  if (*last > 0 && now - *last > gap_ms) gap_ms = now - *last;
  *last = now;
  completed[message->partition] = (long)message->_private;
}

int main(int count, char **words) {
  if (count < 3) return fputs("gap_probe SERVERS TOPIC [KEY=VALUE...]\n", stderr), 2;
  const char *settings[][2] = {{"bootstrap.servers", words[1]}, {"enable.idempotence", "true"}, {"log_level", "2"}};
  char problem[512], value[VALUE_BYTES] = {0};
  rd_kafka_conf_t *conf = rd_kafka_conf_new();
  for (size_t i = 0; i < sizeof settings / sizeof *settings; i++) {
    if (rd_kafka_conf_set(conf, settings[i][0], settings[i][1], problem, sizeof problem)) return puts(problem), 1;
  }
  for (int i = 3; i < count; i++) {
    const char *key = strsep(&words[i], "=");
    if (rd_kafka_conf_set(conf, key, words[i], problem, sizeof problem)) return puts(problem), 1;
  }
  rd_kafka_conf_set_dr_msg_cb(conf, delivered);
  rd_kafka_t *producers[PARTITIONS];
  rd_kafka_topic_t *topics[PARTITIONS];
  for (int partition = 0; partition < PARTITIONS; partition++) {
    producers[partition] = rd_kafka_new(RD_KAFKA_PRODUCER, rd_kafka_conf_dup(conf), problem, sizeof problem);
    if (producers[partition] == NULL) return puts(problem), 1;
    topics[partition] = rd_kafka_topic_new(producers[partition], words[2], NULL);
  }
  signal(SIGUSR1, ask);
  setlinebuf(stdout);
  puts("ready");
  for (long reported = 0;;) {
    int is_due = 1;
    for (int partition = 0; partition < PARTITIONS; partition++) {
      if (rd_kafka_produce(topics[partition], partition, 0, value, sizeof value, NULL, 0, (void *)(long)asked)) failed++;
      if (completed[partition] <= reported) is_due = 0;
    }
    if (is_due) {
      printf("report %ld: %ld %ld\n", ++reported, gap_ms, failed);
      gap_ms = 0;
    }
    nanosleep(&(struct timespec){.tv_nsec = EVERY_MS * 1000000}, NULL);
    for (int partition = 0; partition < PARTITIONS; partition++) rd_kafka_poll(producers[partition], 0);
  }
}
