/* delay_packets DEVICE: creates a TUN device that hands every packet back after the delay. TCP's windows bound
 * the queue. Unlike netem, TUN is in nearly every kernel. It reads the one-way delay,
 * in microseconds, as lines on standard input. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#define SECOND_NS 1000000000L

struct chunk {
  struct chunk *next;
  long due_ns;
  long size; /* 0 marks the end of a stream */
  char bytes[];
};

struct queue {
  struct chunk *first, *last;
  long bytes;
};

static long delay_ns;

static void require(int condition, const char *what) {
  if (condition) return;
  perror(what);
  exit(1);
}

static long now_ns(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return time.tv_sec * SECOND_NS + time.tv_nsec;
}

static struct timespec time_until(long due_ns) {
  long left = due_ns - now_ns();
  return left > 0 ? (struct timespec){left / SECOND_NS, left % SECOND_NS} : (struct timespec){0};
}

static void announce_ready(void) {
  /* A network does not wait for a CPU. Without the right to raise the priority, the delay only varies more. */
  setpriority(PRIO_PROCESS, 0, -15);
  prctl(PR_SET_TIMERSLACK, 1);
  /* Keeping freed memory avoids page faults for every chunk. */
  mallopt(M_MMAP_THRESHOLD, 8 << 20);
  mallopt(M_TRIM_THRESHOLD, 1 << 30);
  setvbuf(stdin, NULL, _IONBF, 0); /* poll cannot see buffered lines */
  puts("ready");
  fflush(stdout);
}

/* Exits when the parent has closed the pipe. */
static void read_delay(void) {
  char line[32];
  if (!fgets(line, sizeof line, stdin)) exit(0);
  delay_ns = atol(line) * 1000;
}

/* Queues one read. Returns its size, 0 at the end of the stream, or -1 if there is nothing to read yet. */
static long enqueue_from(int fd, struct queue *queue, long size_max) {
  struct chunk *chunk = malloc(sizeof *chunk + size_max);
  require(chunk != NULL, "malloc");
  long size = read(fd, chunk->bytes, size_max);
  if (size < 0 && errno == EAGAIN) {
    free(chunk);
    return -1;
  }
  if (size < 0) size = 0;
  chunk = realloc(chunk, sizeof *chunk + size);
  *chunk = (struct chunk){.due_ns = now_ns() + delay_ns, .size = size};
  if (queue->first) queue->last->next = chunk;
  else queue->first = chunk;
  queue->last = chunk;
  queue->bytes += size;
  return size;
}

static void dequeue(struct queue *queue) {
  struct chunk *chunk = queue->first;
  queue->first = chunk->next;
  queue->bytes -= chunk->size;
  free(chunk);
}

#include <linux/if_tun.h>
#include <net/if.h>
#include <poll.h>
#include <sys/ioctl.h>

#define PACKET_MAX (65536 + 256)
#define READS_PER_TURN 16

static int open_device(const char *name) {
  int fd = open("/dev/net/tun", O_RDWR | O_NONBLOCK);
  require(fd >= 0, "/dev/net/tun");
  struct ifreq request = {.ifr_flags = IFF_TUN | IFF_NO_PI | IFF_VNET_HDR};
  snprintf(request.ifr_name, IFNAMSIZ, "%s", name);
  require(ioctl(fd, TUNSETIFF, &request) == 0, "TUNSETIFF");
  /* As with a network card, the CPU neither segments nor checksums. */
  require(ioctl(fd, TUNSETOFFLOAD, TUN_F_CSUM | TUN_F_TSO4) == 0, "TUNSETOFFLOAD");
  return fd;
}

int main(int argc, char **argv) {
  require(argc == 2, "usage: delay_packets DEVICE");
  int device = open_device(argv[1]);
  struct queue queue = {0};
  announce_ready();
  for (;;) {
    struct pollfd inputs[] = {{STDIN_FILENO, POLLIN}, {device, POLLIN}};
    struct timespec timeout = time_until(queue.first ? queue.first->due_ns : now_ns() + SECOND_NS);
    ppoll(inputs, 2, &timeout, NULL);
    if (inputs[0].revents) read_delay();
    for (int reads = 0; inputs[1].revents && reads < READS_PER_TURN; reads++) {
      if (enqueue_from(device, &queue, PACKET_MAX) <= 0) break;
    }
    for (long now = now_ns(); queue.first && queue.first->due_ns <= now; dequeue(&queue)) {
      require(write(device, queue.first->bytes, queue.first->size) >= 0, "write");
    }
  }
}
