/*
 * Connects to 127.0.0.1 again and again: a TLS handshake, one ApiVersions request, its response, the end. Prints one
 * JSON object, as generator.c does. With --resume 1 each offers the session of the one before; "resumed"
 * says how many the broker took.
 *
 *   tls_handshakes --port N --pid PID [--duration-ms 1000] [--resume 0]
 */
#define _GNU_SOURCE
#include <unistd.h>

#include "../floors/histogram.h"
#include "machine.h"
#include "tls_client.h"

static const uint8_t API_VERSIONS[] = {0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 0, 0};

/* Returns whether `*session` was resumed, and puts the next one there. */
static int visit(int port, SSL_SESSION **session, int resumes) {
  struct sockaddr_in address = {AF_INET, htons((uint16_t)port), {htonl(INADDR_LOOPBACK)}};
  int fd = socket(AF_INET, SOCK_STREAM, 0);
  if (connect(fd, (struct sockaddr *)&address, sizeof address) != 0) die("nobody listens on %d", port);
  /* A copy, as OpenSSL uses a ticket once, and a broker need not give a new one. */
  SSL_SESSION *offered = resumes ? SSL_SESSION_dup(*session) : NULL;
  SSL *tls = tls_open(fd, offered);
  SSL_SESSION_free(offered);
  uint8_t response[4096];
  if (SSL_write(tls, API_VERSIONS, sizeof API_VERSIONS) <= 0 || SSL_read(tls, response, sizeof response) <= 0) {
    die("no response to ApiVersions");
  }
  int was_resumed = SSL_session_reused(tls);
  if (!was_resumed || SSL_SESSION_is_resumable(SSL_get0_session(tls))) {
    SSL_SESSION_free(*session);
    *session = SSL_get1_session(tls);
  }
  SSL_shutdown(tls);
  SSL_free(tls);
  close(fd);
  return was_resumed;
}

int main(int count, char **arguments) {
  int port = (int)number_option(count, arguments, "port", 0);
  int pid = (int)number_option(count, arguments, "pid", 0);
  int resumes = (int)number_option(count, arguments, "resume", 0);
  uint64_t duration = (uint64_t)number_option(count, arguments, "duration-ms", 1000) * 1000000u;
  static Histogram latency;
  SSL_SESSION *session = NULL;
  visit(port, &session, 0);
  Machine before = {0}, after = {0};
  machine_sample(&before, pid);
  uint64_t start = now_ns(), now = start, visits = 0, resumed = 0;
  for (; now - start < duration; visits++) {
    uint64_t began = now;
    resumed += (uint64_t)visit(port, &session, resumes);
    now = now_ns();
    histogram_add(&latency, now - began);
  }
  machine_sample(&after, pid);
  double seconds = (double)(now - start) / 1e9;
  printf("{\"seconds\":%.6f,\"requests\":%lu,\"requestsPerSecond\":%.1f,", seconds, visits, (double)visits / seconds);
  machine_print_difference(&before, &after, pid);
  printf("\"errors\":0,\"resumed\":%lu,\"latencyUs\":", resumed);
  histogram_print(&latency);
  printf("}\n");
}
