/* delay_packets DEVICE: creates a TUN device that hands every packet back after the delay. TCP's windows bound
 * the queue. Unlike netem, TUN is in nearly every kernel. */
#include "delay.h"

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
