/* The client's side of TLS for the generators, by OpenSSL. It checks no certificate: that is no work of the broker. */
#ifndef BENCH_TLS_CLIENT_H
#define BENCH_TLS_CLIENT_H

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/ssl.h>
#include <sys/socket.h>

#include "../floors/frames.h"

/* On a socket that blocks. Version, cipher and curve are the same for every broker. `session` may be NULL. */
static SSL *tls_open(int fd, SSL_SESSION *session) {
  static SSL_CTX *context;
  if (context == NULL) {
    context = SSL_CTX_new(TLS_client_method());
    SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION);
    SSL_CTX_set_ciphersuites(context, "TLS_AES_128_GCM_SHA256");
    SSL_CTX_set1_groups_list(context, "X25519:P-256");
  }
  int one = 1;
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one);
  SSL *tls = SSL_new(context);
  SSL_set_fd(tls, fd);
  SSL_set_session(tls, session);
  if (SSL_connect(tls) != 1) die("the TLS handshake failed");
  return tls;
}

#endif
