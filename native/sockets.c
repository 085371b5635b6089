/* Sockets: what the event loop's own calls do not offer. Nothing waits on a non-blocking socket. */
#include "shim.h"

EXPORT double mr_send(double socket, const u8 *bytes, double at, double length) {
  return (double)call(SYS_SENDTO, (i32)socket, (i64)(bytes + (i64)at), (i64)length,
                      MSG_DONTWAIT | MSG_NOSIGNAL, 0, 0);
}

EXPORT double mr_recv(double socket, u8 *target, double at, double length) {
  return (double)call(SYS_RECVFROM, (i32)socket, (i64)(target + (i64)at), (i64)length, MSG_DONTWAIT, 0, 0);
}

/* TCP gives back its memory without a copy when told to truncate into nothing (tcp(7), MSG_TRUNC). */
EXPORT double mr_recv_discard(double socket, double length) {
  return (double)call(SYS_RECVFROM, (i32)socket, 0, (i64)length, MSG_DONTWAIT | MSG_TRUNC, 0, 0);
}

EXPORT double mr_set_option(double socket, double level, double name, double value) {
  i32 word = (i32)value;
  return (double)call(SYS_SETSOCKOPT, (i32)socket, (i32)level, (i32)name, (i64)&word, sizeof word, 0);
}

EXPORT double mr_get_option(double socket, double level, double name) {
  i32 value = 0;
  u32 size = sizeof value;
  i64 result = call(SYS_GETSOCKOPT, (i32)socket, (i32)level, (i32)name, (i64)&value, (i64)&size, 0);
  return (double)(result < 0 ? result : value);
}

#define SIOCOUTQ 0x5411

EXPORT double mr_unread(double socket) {
  i32 value = 0;
  i64 result = call(SYS_IOCTL, (i32)socket, SIOCOUTQ, (i64)&value, 0, 0, 0);
  return (double)(result < 0 ? result : value);
}

/* Of a socket that listens already, only the length of its queue changes. */
EXPORT double mr_listen(double socket, double backlog) {
  return (double)call(SYS_LISTEN, (i32)socket, (i32)backlog, 0, 0, 0, 0);
}

#define TCP_SOCKET_TYPE (1 | 04000 | 02000000) /* SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC */

EXPORT double mr_tcp_socket(double family) {
  return (double)call(SYS_SOCKET, (i32)family, TCP_SOCKET_TYPE, 0, 0, 0, 0);
}

EXPORT double mr_connect(double socket, const u8 *address, double length) {
  return (double)call(SYS_CONNECT, (i32)socket, (i64)address, (i64)length, 0, 0, 0);
}

#define ADDRESS_BYTES 32

/* Binds to a struct sockaddr, which then holds the port that was taken. */
EXPORT double mr_bind(double socket, u8 *address, double length) {
  u32 size = (u32)length;
  i64 result = call(SYS_BIND, (i32)socket, (i64)address, size, 0, 0, 0);
  return (double)(result < 0 ? result : call(SYS_GETSOCKNAME, (i32)socket, (i64)address, (i64)&size, 0, 0, 0));
}

/* A non-blocking connection, or -errno. `addresses` gets the peer's struct sockaddr, then our own. */
EXPORT double mr_accept(double listener, u8 *addresses) {
  u32 size = ADDRESS_BYTES;
  i64 fd = call(SYS_ACCEPT, (i32)listener, (i64)addresses, (i64)&size, TCP_SOCKET_TYPE & ~1, 0, 0);
  size = ADDRESS_BYTES;
  if (fd >= 0) call(SYS_GETSOCKNAME, fd, (i64)(addresses + ADDRESS_BYTES), (i64)&size, 0, 0, 0);
  return (double)fd;
}

/* Closing it will send a reset, and discard what has not left. */
EXPORT double mr_reset_on_close(double socket) {
  i32 linger[2] = {1, 0};
  return (double)call(SYS_SETSOCKOPT, (i32)socket, 1 /* SOL_SOCKET */, 13 /* SO_LINGER */, (i64)linger, sizeof linger, 0);
}

/* Two connected, non-blocking local sockets. */
EXPORT double mr_socket_pair(i32 *ends) {
  return (double)call(SYS_SOCKETPAIR, 1 /* AF_UNIX */, TCP_SOCKET_TYPE, 0, (i64)ends, 0, 0);
}

/* The number `target` stands for the same as `fd` from now on. */
EXPORT double mr_dup_onto(double fd, double target) {
  return (double)call(SYS_DUP3, (i32)fd, (i32)target, 02000000 /* O_CLOEXEC */, 0, 0, 0);
}
