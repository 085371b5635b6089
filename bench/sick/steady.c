/* steady SERVERS TOPIC FILE: the librdkafka producer of clients.ts, at its defaults. SIGTERM ends it. */
#include <rdkafka.h>
#include <signal.h>
#include <stdio.h>
#include <time.h>

enum { PARTITIONS = 6, RECORDS_PER_SECOND = 120, VALUE_BYTES = 1024 };

static volatile sig_atomic_t stopped;
static FILE *lines;

static long now_us(void) {
  struct timespec now;
  clock_gettime(CLOCK_REALTIME, &now);
  return now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

static void stop(int signal) { stopped = 1; }

static void note(int partition, long due_us, int failed) {
  fprintf(lines, "%d %ld %.3f\n", partition, due_us / 1000, failed ? -1 : (now_us() - due_us) / 1e3);
}

static void delivered(rd_kafka_t *producer, const rd_kafka_message_t *message, void *unused) {
  note(message->partition, (long)message->_private, message->err);
}

int main(int count, char **words) {
  if (count != 4) return fputs("steady SERVERS TOPIC FILE\n", stderr), 2;
  if ((lines = fopen(words[3], "w")) == NULL) return perror(words[3]), 1;
  char problem[512], value[VALUE_BYTES] = {0};
  rd_kafka_conf_t *conf = rd_kafka_conf_new();
  if (rd_kafka_conf_set(conf, "bootstrap.servers", words[1], problem, sizeof problem)) return puts(problem), 1;
  rd_kafka_conf_set_dr_msg_cb(conf, delivered);
  rd_kafka_t *producer = rd_kafka_new(RD_KAFKA_PRODUCER, conf, problem, sizeof problem);
  if (producer == NULL) return puts(problem), 1;
  rd_kafka_topic_t *topic = rd_kafka_topic_new(producer, words[2], NULL);
  signal(SIGTERM, stop);
  setlinebuf(stdout);
  puts("ready");
  for (long began_us = now_us(), sent = 0; !stopped; sent++) {
    long due_us = began_us + sent * 1000000 / RECORDS_PER_SECOND;
    int partition = sent % PARTITIONS;
    for (long left_us; (left_us = due_us - now_us()) > 0;) rd_kafka_poll(producer, (left_us + 999) / 1000);
    if (rd_kafka_produce(topic, partition, 0, value, sizeof value, NULL, 0, (void *)due_us)) note(partition, due_us, 1);
  }
  /* message.timeout.ms bounds this wait. */
  rd_kafka_flush(producer, -1);
  return fclose(lines) != 0;
}
