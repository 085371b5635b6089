/* generator.c with its three calls on sockets led through TLS. A program of its own, as it needs OpenSSL. */
#define _GNU_SOURCE
#include <errno.h>

#include "tls_client.h"

enum { DESCRIPTORS_MAX = 4096, READ_AHEAD_BYTES = 256 * 1024, RECORD_BYTES = 16 * 1024 };

static SSL *streams[DESCRIPTORS_MAX];

static int tls_connect(int fd, const struct sockaddr *address, socklen_t size) {
  if (connect(fd, address, size) != 0) return -1;
  streams[fd] = tls_open(fd, NULL);
  SSL_free_buffers(streams[fd]);
  SSL_set_default_read_buffer_len(streams[fd], READ_AHEAD_BYTES);
  SSL_set_read_ahead(streams[fd], 1);
  return 0;
}

static ssize_t as_system_result(int fd, int result) {
  if (result > 0) return result;
  int error = SSL_get_error(streams[fd], result);
  errno = error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE ? EAGAIN : EPROTO;
  return error == SSL_ERROR_ZERO_RETURN ? 0 : -1;
}

/* The first part alone: the generator comes back with the others. */
static ssize_t tls_sendmsg(int fd, const struct msghdr *message, int flags) {
  return as_system_result(fd, SSL_write(streams[fd], message->msg_iov->iov_base, (int)message->msg_iov->iov_len));
}

/* Like recv, it gives less than `size` only when no more is there: the generator's events depend on that. */
static ssize_t tls_recv(int fd, uint8_t *bytes, size_t size, int flags) {
  static uint8_t dropped[RECORD_BYTES];
  size_t have = 0;
  while (have < size) {
    size_t wanted = size - have < RECORD_BYTES ? size - have : RECORD_BYTES;
    int got = SSL_read(streams[fd], flags & MSG_TRUNC ? dropped : bytes + have, (int)wanted);
    if (got <= 0) return have > 0 ? (ssize_t)have : as_system_result(fd, got);
    have += (size_t)got;
  }
  return (ssize_t)have;
}

#define connect tls_connect
#define sendmsg tls_sendmsg
#define recv tls_recv
#include "generator.c"
