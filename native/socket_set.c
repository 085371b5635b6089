/* A set of sockets that tells which of them can be read (epoll). It is a descriptor, and is closed like one. */
#include "shim.h"

/* Of one call. */
#define READABLE_MAX 256

EXPORT double mr_set_open(void) { return (double)call(SYS_EPOLL_CREATE, EPOLL_CLOEXEC, 0, 0, 0, 0, 0); }

EXPORT double mr_set_change(double set, double socket, double is_member) {
  struct epoll_event event;
  i64 how = is_member != 0 ? EPOLL_CTL_ADD : EPOLL_CTL_DEL;
  event.events = EPOLLIN;
  event.data = (u64)(i64)socket;
  return (double)call(SYS_EPOLL_CTL, (i32)set, how, (i32)socket, (i64)&event, 0, 0);
}

static void wait_for_either(i32 one, i32 other, i64 nanoseconds) {
  struct {
    i32 descriptor;
    u16 wanted, found;
  } entries[2];
  i64 time[2];
  entries[0].descriptor = one;
  entries[1].descriptor = other;
  entries[0].wanted = entries[1].wanted = EPOLLIN;
  time[0] = 0;
  time[1] = nanoseconds;
  raw_call(SYS_PPOLL, (i64)entries, 2, (i64)time, 0, 0, 0);
}

/* Writes the sockets that have bytes, an end or an error. Returns how many. */
EXPORT double mr_set_readable(double set, i32 *sockets, double wait_us, double waker) {
  struct epoll_event events[READABLE_MAX];
  i64 count, i;
  if (wait_us > 0) wait_for_either((i32)set, (i32)waker, (i64)wait_us * 1000);
  count = call(SYS_EPOLL_PWAIT, (i32)set, (i64)events, READABLE_MAX, 0, 0, 0);
  for (i = 0; i < count; i++) sockets[i] = (i32)events[i].data;
  return count < 0 ? 0 : (double)count;
}
