/* volume_server FILE MIB: simulates a cloud's network volume. It mounts itself over FILE through FUSE and keeps the
 * data in memory. cloud_volume.ts puts a loop device and a file system on that file.
 *
 * Requests run concurrently, and each takes the same latency once two budgets, of bytes and of requests, have paid
 * for it. There is no write cache, so a flush costs nothing.
 *
 * It starts without limits. A line "LATENCY_MICROS BYTES_PER_SECOND REQUESTS_PER_SECOND" on standard input sets them.
 *
 * After a line "power cuts", the line "cut" keeps a copy of the data that lacks a random half of the writes in flight,
 * and "restore" goes back to that copy. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#define SECOND_NS 1000000000L
#define PAGE_BYTES 4096
#define TRANSFER_BYTES_MAX (1 << 20)
/* A larger transfer counts as several requests, as on Amazon's EBS. */
#define REQUEST_BYTES_MAX (256 << 10)
/* An idle volume saves up this much of its budgets. */
#define SAVED_NS_MAX (SECOND_NS / 10)
/* Far more than the queue of a loop device holds. */
#define PENDING_MAX 4096
#define ATTRIBUTES_VALID_SECONDS 86400
/* Linux 6.2 has it, but older headers do not. */
#ifndef FOPEN_PARALLEL_DIRECT_WRITES
#define FOPEN_PARALLEL_DIRECT_WRITES (1 << 6)
#endif

/* A token bucket, kept as the time until which its income is spent. */
struct budget {
  double ns_per_unit;
  long spent_until_ns;
};

/* A read or write whose response is not yet due. */
struct transfer {
  uint64_t id;
  long due_ns;
  long offset;
  uint32_t size;
  int is_write;
  /* The bytes that a write has replaced, if the power may be cut. */
  char *replaced;
};

static int fuse;
static char *contents;
static char *after_cut;
static long volume_bytes;

static long latency_ns;
static struct budget bytes_budget, requests_budget;

/* A ring in the order of arrival, which is also the order of the responses. */
static struct transfer pending[PENDING_MAX];
static unsigned long arrived, completed;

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

static long max(long one, long other) {
  return one > other ? one : other;
}

/* Returns the time at which the budget has paid for the units. */
static long spend(struct budget *budget, long units, long now) {
  budget->spent_until_ns = max(budget->spent_until_ns, now - SAVED_NS_MAX) + (long)(units * budget->ns_per_unit);
  return max(budget->spent_until_ns, now);
}

static void respond_with(uint64_t id, int error, const void *body, size_t size) {
  struct fuse_out_header header = {.len = sizeof header + size, .error = -error, .unique = id};
  struct iovec parts[] = {{&header, sizeof header}, {(void *)body, size}};
  /* ENOENT: the request was aborted. */
  require(writev(fuse, parts, 2) >= 0 || errno == ENOENT, "responding");
}

#define RESPOND(id, body) respond_with(id, 0, &(body), sizeof(body))

/* `data` is NULL for a read. */
static void begin_transfer(uint64_t id, long offset, uint32_t size, const void *data) {
  if (offset + size > volume_bytes) {
    respond_with(id, EINVAL, NULL, 0);
    return;
  }
  long now = now_ns();
  long requests = (size + REQUEST_BYTES_MAX - 1) / REQUEST_BYTES_MAX;
  long paid_ns = max(spend(&bytes_budget, size, now), spend(&requests_budget, requests, now));
  char *replaced = data && after_cut ? memcpy(malloc(size), contents + offset, size) : NULL;
  if (data) memcpy(contents + offset, data, size);
  require(arrived - completed < PENDING_MAX, "too many pending requests");
  pending[arrived++ % PENDING_MAX] = (struct transfer){
    .id = id, .due_ns = paid_ns + latency_ns, .offset = offset, .size = size, .is_write = !!data, .replaced = replaced};
}

/* Returns the time until the next one is due. */
static long complete_due_transfers(void) {
  for (; completed < arrived; completed++) {
    const struct transfer *transfer = &pending[completed % PENDING_MAX];
    long left_ns = transfer->due_ns - now_ns();
    if (left_ns > 0) return left_ns;
    free(transfer->replaced);
    struct fuse_write_out written = {.size = transfer->size};
    if (transfer->is_write) RESPOND(transfer->id, written);
    else respond_with(transfer->id, 0, contents + transfer->offset, transfer->size);
  }
  return SECOND_NS;
}

static void serve(const struct fuse_in_header *header) {
  uint64_t id = header->unique;
  const void *body = header + 1;
  switch (header->opcode) {
    case FUSE_READ: {
      const struct fuse_read_in *request = body;
      begin_transfer(id, request->offset, request->size, NULL);
      break;
    }
    case FUSE_WRITE: {
      const struct fuse_write_in *request = body;
      begin_transfer(id, request->offset, request->size, request + 1);
      break;
    }
    case FUSE_INIT: {
      /* Without asynchronous direct I/O, the loop device would send one request at a time. */
      struct fuse_init_out features = {
        .major = FUSE_KERNEL_VERSION,
        .minor = FUSE_KERNEL_MINOR_VERSION,
        .flags = FUSE_ASYNC_DIO | FUSE_ASYNC_READ | FUSE_BIG_WRITES | FUSE_MAX_PAGES,
        .max_background = PENDING_MAX / 2,
        .congestion_threshold = PENDING_MAX / 2,
        .max_write = TRANSFER_BYTES_MAX,
        .max_pages = TRANSFER_BYTES_MAX / PAGE_BYTES,
      };
      RESPOND(id, features);
      break;
    }
    case FUSE_GETATTR: {
      struct fuse_attr_out attributes = {
        .attr_valid = ATTRIBUTES_VALID_SECONDS,
        .attr = {.ino = FUSE_ROOT_ID, .size = volume_bytes, .mode = S_IFREG | 0600, .nlink = 1},
      };
      RESPOND(id, attributes);
      break;
    }
    case FUSE_OPEN: {
      struct fuse_open_out opened = {.open_flags = FOPEN_DIRECT_IO | FOPEN_PARALLEL_DIRECT_WRITES};
      RESPOND(id, opened);
      break;
    }
    case FUSE_STATFS: {
      struct fuse_statfs_out sizes = {.st = {.bsize = PAGE_BYTES, .frsize = PAGE_BYTES}};
      RESPOND(id, sizes);
      break;
    }
    /* These take no response. */
    case FUSE_FORGET:
    case FUSE_BATCH_FORGET:
    case FUSE_INTERRUPT:
      break;
    /* The kernel then treats fsync and flush as done. */
    default:
      respond_with(id, ENOSYS, NULL, 0);
  }
}

/* Exits when the file has been unmounted. */
static void read_request(void) {
  static _Alignas(uint64_t) char request[TRANSFER_BYTES_MAX + PAGE_BYTES];
  if (read(fuse, request, sizeof request) >= 0) serve((const void *)request);
  else if (errno == ENODEV) exit(0);
  else require(errno == EAGAIN || errno == ENOENT, "reading a request");
}

static void cut_power(void) {
  memcpy(after_cut, contents, volume_bytes);
  for (unsigned long at = arrived; at-- > completed;) {
    const struct transfer *transfer = &pending[at % PENDING_MAX];
    if (transfer->replaced && rand() % 2) memcpy(after_cut + transfer->offset, transfer->replaced, transfer->size);
  }
}

static void set_limits(const char *line) {
  double micros, bytes, requests;
  errno = EINVAL;
  require(sscanf(line, "%lf %lf %lf", &micros, &bytes, &requests) == 3 && bytes > 0 && requests > 0, line);
  latency_ns = micros * 1000;
  bytes_budget.ns_per_unit = SECOND_NS / bytes;
  requests_budget.ns_per_unit = SECOND_NS / requests;
}

/* Exits when the parent has closed the pipe. */
static void read_command(void) {
  static int commands;
  char line[128];
  if (!fgets(line, sizeof line, stdin)) exit(0);
  if (strcmp(line, "power cuts\n") == 0) require((after_cut = malloc(volume_bytes)) != NULL, "malloc");
  else if (strcmp(line, "cut\n") == 0) cut_power();
  else if (strcmp(line, "restore\n") == 0) memcpy(contents, after_cut, volume_bytes);
  else set_limits(line);
  printf("done %d with %lu in flight\n", ++commands, arrived - completed);
}

/* On a virtual machine the first touch of a page is slow, and would count as the volume's latency. Adding zero
 * atomically keeps what the main thread writes meanwhile. */
static void *touch_contents(void *unused) {
  for (long at = 0; at < volume_bytes; at += PAGE_BYTES) {
    __atomic_fetch_add((volatile char *)contents + at, 0, __ATOMIC_RELAXED);
  }
  puts("touched");
  return NULL;
}

static void allocate_contents(void) {
  contents = mmap(NULL, volume_bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  require(contents != MAP_FAILED, "mmap");
  madvise(contents, volume_bytes, MADV_HUGEPAGE);
  pthread_t toucher;
  errno = pthread_create(&toucher, NULL, touch_contents, NULL);
  require(errno == 0, "pthread_create");
}

static void mount_over(const char *path) {
  fuse = open("/dev/fuse", O_RDWR | O_NONBLOCK);
  require(fuse >= 0, "/dev/fuse");
  char options[128];
  snprintf(options, sizeof options, "fd=%d,rootmode=%o,user_id=0,group_id=0,allow_other", fuse, S_IFREG);
  require(mount("millrace-volume", path, "fuse", 0, options) == 0, "mount");
}

static void behave_like_hardware(void) {
  /* A volume does not wait for a CPU. */
  setpriority(PRIO_PROCESS, 0, -15);
  prctl(PR_SET_TIMERSLACK, 1);
  /* Reclaiming memory must not wait for writes that only this process can complete. */
  prctl(PR_SET_IO_FLUSHER, 1, 0, 0, 0);
  /* A parent that is interrupted with its process group still has to unmount the file system. */
  signal(SIGINT, SIG_IGN);
  signal(SIGTERM, SIG_IGN);
}

int main(int argc, char **argv) {
  errno = EINVAL;
  require(argc == 3 && atol(argv[2]) > 0, "usage: volume_server FILE MIB");
  volume_bytes = atol(argv[2]) << 20;
  setvbuf(stdin, NULL, _IONBF, 0); /* poll cannot see buffered lines */
  setvbuf(stdout, NULL, _IOLBF, 0);
  allocate_contents();
  behave_like_hardware();
  mount_over(argv[1]);
  puts("ready");
  for (;;) {
    long wait_ns = complete_due_transfers();
    struct pollfd inputs[] = {{STDIN_FILENO, POLLIN}, {fuse, POLLIN}};
    ppoll(inputs, 2, &(struct timespec){wait_ns / SECOND_NS, wait_ns % SECOND_NS}, NULL);
    if (inputs[0].revents) read_command();
    if (inputs[1].revents) read_request();
  }
}
