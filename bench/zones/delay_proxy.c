/* delay_proxy HOST PORT...: forwards HOST:PORT to 127.0.0.1:PORT and delays both directions. It acknowledges bytes
 * at once, so TCP's windows do not see the delay. */
#include "delay.h"

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>

#define QUEUED_MAX (32 << 20)
#define READ_MAX (1 << 20)
#define SOCKETS_MAX 8192
#define EVENTS_MAX 64

/* Indexed by file descriptor. */
static struct endpoint {
  int listens_on; /* the port of a listener, otherwise 0 */
  int peer;
  int is_blocked, has_ended;
  int events;
  struct queue outgoing;
} endpoints[SOCKETS_MAX];

static int poller, highest_fd;
static const char *own_host;

static struct sockaddr_in address_of(const char *host, int port) {
  return (struct sockaddr_in){AF_INET, htons(port), {inet_addr(host)}};
}

static int bound_socket(int port) {
  int fd = socket(AF_INET, SOCK_STREAM, 0);
  struct sockaddr_in address = address_of(own_host, port);
  require(bind(fd, (void *)&address, sizeof address) == 0, "bind");
  return fd;
}

static void update_events(int fd) {
  struct endpoint *own = &endpoints[fd];
  int may_read = !own->has_ended && endpoints[own->peer].outgoing.bytes < QUEUED_MAX;
  int events = (may_read ? EPOLLIN : 0) | (own->is_blocked ? EPOLLOUT : 0);
  if (events == own->events) return;
  int operation = events == 0 ? EPOLL_CTL_DEL : own->events == 0 ? EPOLL_CTL_ADD : EPOLL_CTL_MOD;
  require(epoll_ctl(poller, operation, fd, &(struct epoll_event){events, {.fd = fd}}) == 0, "epoll_ctl");
  own->events = events;
}

static void open_endpoint(int fd, int peer) {
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
  fcntl(fd, F_SETFL, O_NONBLOCK);
  endpoints[fd].peer = peer;
  if (fd > highest_fd) highest_fd = fd;
  update_events(fd);
}

static void close_endpoint(int fd) {
  while (endpoints[fd].outgoing.first) dequeue(&endpoints[fd].outgoing);
  endpoints[fd] = (struct endpoint){0};
  close(fd);
}

static void accept_client(int listener) {
  int client = accept(listener, NULL, NULL);
  if (client < 0) return;
  int server = bound_socket(0); /* the source address exempts it from the redirect to this proxy */
  struct sockaddr_in target = address_of("127.0.0.1", endpoints[listener].listens_on);
  if (server >= SOCKETS_MAX || connect(server, (void *)&target, sizeof target) != 0) {
    close(client);
    close(server);
    return;
  }
  open_endpoint(client, server);
  open_endpoint(server, client);
}

static int may_send(int fd) {
  return endpoints[fd].outgoing.first && !endpoints[fd].is_blocked;
}

static void send_due(int fd, long now) {
  struct endpoint *own = &endpoints[fd];
  while (may_send(fd) && own->outgoing.first->due_ns <= now) {
    struct chunk *chunk = own->outgoing.first;
    long sent = send(fd, chunk->bytes + chunk->sent, chunk->size - chunk->sent, MSG_NOSIGNAL);
    if (chunk->size == 0 || (sent < 0 && errno != EAGAIN)) {
      close_endpoint(own->peer);
      close_endpoint(fd);
      return;
    }
    if (sent > 0) chunk->sent += sent;
    if (chunk->sent < chunk->size) own->is_blocked = 1;
    else dequeue(&own->outgoing);
  }
  update_events(fd);
  update_events(own->peer);
}

/* Returns when the next chunk is due. */
static long send_all_due(void) {
  long now = now_ns(), next = now + SECOND_NS;
  for (int fd = 0; fd <= highest_fd; fd++) {
    if (may_send(fd)) send_due(fd, now);
    if (may_send(fd) && endpoints[fd].outgoing.first->due_ns < next) next = endpoints[fd].outgoing.first->due_ns;
  }
  return next;
}

static void handle_connection(int fd, int events) {
  struct endpoint *own = &endpoints[fd];
  if (events & ~EPOLLIN) own->is_blocked = 0;
  if ((events & ~EPOLLOUT) && !own->has_ended) {
    own->has_ended = enqueue_from(fd, &endpoints[own->peer].outgoing, READ_MAX) == 0;
  }
  update_events(fd);
}

int main(int argc, char **argv) {
  require(argc > 2, "usage: delay_proxy HOST PORT...");
  own_host = argv[1];
  poller = epoll_create1(0);
  update_events(STDIN_FILENO);
  for (int at = 2; at < argc; at++) {
    int port = atoi(argv[at]), listener = bound_socket(port);
    require(listen(listener, SOMAXCONN) == 0, "listen");
    endpoints[listener].listens_on = port;
    update_events(listener);
  }
  announce_ready();
  for (;;) {
    struct epoll_event events[EVENTS_MAX];
    struct timespec timeout = time_until(send_all_due());
    int count = epoll_pwait2(poller, events, EVENTS_MAX, &timeout, NULL);
    require(count >= 0 || errno == EINTR, "epoll_pwait2");
    for (int at = 0; at < count; at++) {
      int fd = events[at].data.fd;
      if (fd == STDIN_FILENO) read_delay();
      else if (endpoints[fd].listens_on) accept_client(fd);
      else handle_connection(fd, events[at].events);
    }
  }
}
