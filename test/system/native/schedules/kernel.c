/* Models the system calls with which the shim's threads sleep and wake. No timeout ever expires, so none hides a fault. */

#define FILES_MAX 16
#define INTERESTS_MAX 4
#define FRAME_BYTES 5

static struct file {
  /* Frames in a socket, or writes to an eventfd. `has_edge`: epoll has not reported the latest. */
  i32 unread, has_edge;
  i32 is_full, peer;
  struct interest {
    i32 fd;
    struct epoll_event event;
  } interests[INTERESTS_MAX];
} files[FILES_MAX];
static i32 file_count;
/* Each points to the futex word on which a thread sleeps. Waking the thread clears both pointers. */
static i32 **sleepers[2];

static i32 open_file(void) {
  if (++file_count == FILES_MAX) fail("too many descriptors");
  files[file_count] = (struct file){0};
  return file_count;
}

static void make_readable(i32 fd) {
  files[fd].unread++;
  files[fd].has_edge = 1;
}

static i32 has_events(void *set);

static i32 is_due(const struct interest *interest) {
  struct file *file = &files[interest->fd];
  u32 events = interest->event.events;
  if (interest->fd == 0) return 0;
  if (events & EPOLLET) return file->has_edge;
  return (events & EPOLLIN && (file->unread > 0 || has_events(file))) || (events & EPOLLOUT && !file->is_full);
}

static i32 has_events(void *set) {
  for (i32 at = 0; at < INTERESTS_MAX; at++) if (is_due(&((struct file *)set)->interests[at])) return 1;
  return 0;
}

static i64 model_epoll_ctl(struct file *set, i32 how, i32 fd, const struct epoll_event *event) {
  struct interest *interest = set->interests;
  while (interest->fd != (how == EPOLL_CTL_ADD ? 0 : fd)) {
    if (++interest == set->interests + INTERESTS_MAX) fail("a wrong epoll_ctl");
  }
  *interest = (struct interest){how == EPOLL_CTL_DEL ? 0 : fd, *event};
  return 0;
}

static i64 model_epoll_wait(struct file *set, struct epoll_event *ready, i32 may_sleep) {
  i64 count = 0;
  if (may_sleep) pause_until(has_events, set);
  for (struct interest *interest = set->interests; interest < set->interests + INTERESTS_MAX; interest++) {
    if (!is_due(interest)) continue;
    ready[count++] = interest->event;
    files[interest->fd].has_edge = 0;
  }
  return count;
}

static i32 is_either_readable(void *given) {
  struct poll_entry *entries = given;
  return files[entries[0].fd].unread > 0 || files[entries[1].fd].unread > 0;
}

static i32 is_woken(void *sleeper) { return *(i32 **)sleeper == 0; }

static i64 model_futex(i32 *word, i32 operation, i32 expected) {
  if (operation == FUTEX_WAKE_PRIVATE) {
    for (i32 at = 0; at < 2; at++) {
      if (!sleepers[at] || *sleepers[at] != word) continue;
      *sleepers[at] = 0;
      sleepers[at] = 0;
    }
    return 0;
  }
  if (*word != expected) return -ERR_AGAIN;
  sleepers[sleepers[0] != 0] = &word;
  pause_until(is_woken, &word);
  return 0;
}

static i64 model_receive(struct file *socket, u8 *target) {
  if (socket->unread == 0) return -ERR_AGAIN;
  socket->unread--;
  __builtin_memcpy(target, "\0\0\0\1x", FRAME_BYTES);
  return FRAME_BYTES;
}

/* Another thread may run before each of these calls. */
static i64 shared_call(i64 number, i64 a, i64 b, i64 c, i64 d) {
  pause_until(0, 0);
  switch (number) {
  case SYS_FUTEX: return model_futex((i32 *)a, b, c);
  case SYS_EPOLL_PWAIT: return model_epoll_wait(&files[a], (struct epoll_event *)b, d != 0);
  case SYS_RECVFROM: return model_receive(&files[a], (u8 *)b);
  case SYS_WRITE: make_readable(a); return c;
  case SYS_SENDTO:
    if (files[a].is_full) return -ERR_AGAIN;
    if (files[a].peer != 0) make_readable(files[a].peer);
    return c;
  case SYS_PPOLL:
    if (c != 0) return files[((struct poll_entry *)a)->fd].unread > 0;
    pause_until(is_either_readable, (void *)a);
    return 1;
  }
  fail("a system call that is not modelled");
  return -ERR_NOSYS;
}

static i64 raw_call(i64 number, i64 a, i64 b, i64 c, i64 d, i64 e, i64 f) {
  switch (number) {
  case SYS_CLOCK_GETTIME: return 0; /* time stands still, so no send job gets stale */
  case SYS_MMAP: case SYS_MUNMAP: return kernel_call(number, a, b, c, d, e, f);
  case SYS_EVENTFD: case SYS_EPOLL_CREATE: return open_file();
  case SYS_EPOLL_CTL: return model_epoll_ctl(&files[a], b, c, (struct epoll_event *)d);
  case SYS_SOCKETPAIR:
    ((i32 *)d)[0] = open_file();
    ((i32 *)d)[1] = open_file();
    files[((i32 *)d)[1]].peer = ((i32 *)d)[0];
    return 0;
  case SYS_CLOSE: case SYS_FCNTL: case SYS_GETPRIORITY: case SYS_PRCTL: case SYS_RT_SIGPROCMASK: case SYS_SCHED_SETATTR:
    return 0;
  }
  return shared_call(number, a, b, c, d);
}
