/*
 * TLS for the reactor, by the system's OpenSSL 3. The library is loaded when a listener or a replication stream
 * needs it; nothing is linked, and no header is needed. A connection's state is used by one thread at a time.
 */
#include "reactor.h"

#if HAS_THREADS

#define TLS_FUNCTIONS(F)                                                                                   \
  F(void *, TLS_method, void)        F(void *, SSL_CTX_new, void *) F(void, SSL_CTX_free, void *)          \
  F(i64, SSL_CTX_ctrl, void *, i32, i64, void *) F(u64, SSL_CTX_set_options, void *, u64)                  \
  F(i64, SSL_CTX_callback_ctrl, void *, i32, void *) F(void, SSL_CTX_set_security_level, void *, i32)      \
  F(i32, SSL_CTX_set_cipher_list, void *, const char *)                                                    \
  F(i32, SSL_CTX_set_ciphersuites, void *, const char *)                                                   \
  F(i32, SSL_CTX_set_session_id_context, void *, const char *, u32)                                        \
  F(void, SSL_CTX_set_default_read_buffer_len, void *, u64) F(i32, SSL_CTX_use_certificate, void *, void *) \
  F(i32, SSL_CTX_use_PrivateKey, void *, void *) F(i32, SSL_CTX_check_private_key, void *)                 \
  F(void *, SSL_CTX_get_cert_store, void *) F(i32, SSL_CTX_add_client_CA, void *, void *)                  \
  F(i32, X509_STORE_add_cert, void *, void *) F(i32, X509_STORE_set_flags, void *, u64)                    \
  F(void, X509_free, void *) F(i32, i2d_X509, void *, u8 **) F(void, EVP_PKEY_free, void *)                \
  F(const char *, X509_verify_cert_error_string, i64)                                                      \
  F(void *, PEM_read_bio_X509, void *, void *, void *, const char *)                                       \
  F(void *, PEM_read_bio_PrivateKey, void *, void *, void *, const char *)                                 \
  F(void *, BIO_new_mem_buf, const char *, i32) F(void *, BIO_new_socket, i32, i32)                        \
  F(void *, BIO_f_buffer, void) F(void *, BIO_new, void *) F(void *, BIO_push, void *, void *)             \
  F(i32, BIO_free, void *) F(i64, BIO_ctrl, void *, i32, i64, void *) F(i32, BIO_test_flags, void *, i32)  \
  F(i64, BIO_int_ctrl, void *, i32, i64, i32) F(void *, SSL_new, void *) F(void, SSL_free, void *)         \
  F(void, SSL_set_bio, void *, void *, void *) F(void *, SSL_get_wbio, void *)                             \
  F(void, SSL_set_verify, void *, i32, void *) F(i32, SSL_do_handshake, void *)                            \
  F(void, SSL_set_accept_state, void *) F(void, SSL_set_connect_state, void *)                             \
  F(i32, SSL_set1_host, void *, const char *) F(void, SSL_set_hostflags, void *, u32)                      \
  F(i64, SSL_ctrl, void *, i32, i64, const char *) F(void, SSL_set_security_level, void *, i32)            \
  F(i32, SSL_read, void *, u8 *, i32) F(i32, SSL_write, void *, const u8 *, i32)                           \
  F(i32, SSL_has_pending, void *) F(i32, SSL_shutdown, void *) F(i32, SSL_get_error, void *, i32)          \
  F(void *, SSL_get0_peer_certificate, void *) F(i64, SSL_get_verify_result, void *)                       \
  F(const char *, SSL_get_servername, void *, i32) F(u64, ERR_peek_error, void)                            \
  F(void *, SSL_get0_verified_chain, void *) F(void *, OPENSSL_sk_value, void *, i32)                      \
  F(void, ERR_clear_error, void) F(const char *, ERR_reason_error_string, u64)

#define DECLARE(result, name, ...) result (*name)(__VA_ARGS__);
/* FUNCTIONS_BYTES in tls.ts. */
struct openssl {
  TLS_FUNCTIONS(DECLARE)
};

/* OpenSSL's macros, which belong to its ABI. */
enum { SSL_FAILED = 1, SSL_WANTS_READ = 2, SSL_WANTS_WRITE = 3, SSL_PEER_ENDED = 6 };
enum {
  CTRL_MODE = 33, CTRL_READ_AHEAD = 41, CTRL_SESSION_CACHE = 44, CTRL_SERVERNAME_CALLBACK = 53, CTRL_SERVERNAME = 55,
  CTRL_CHAIN_CERT = 89, CTRL_MIN_VERSION = 123, CTRL_MAX_VERSION = 124, BIO_FLUSH = 11, BIO_BUFFER_SIZE = 117
};
#define BIO_SHOULD_RETRY 8
#define PARTIAL_CHAIN 0x80000
#define NO_PARTIAL_WILDCARDS 0x4
/* Partial writes, from a buffer that may move; the chain as given; no buffers while idle. */
#define MODES (0x1 | 0x2 | 0x8 | 0x10)
/* Treat EOF without close_notify as a clean close, prefer the server's cipher order, and forbid renegotiation. */
#define OPTIONS (1UL << 7 | 1UL << 22 | 1UL << 30)
#define TLS13_SUITES "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256"

/* Records are read and written several to a system call. The larger write buffer lasts for one job. */
#define TLS_READ_BYTES (64 << 10)
#define TLS_WRITE_BYTES (120 << 10)
#define TLS_IDLE_WRITE_BYTES 4097

/*
 * Fills the function table, which must outlive every connection. Returns 1 on success. It prefers an OpenSSL that the
 * process exports, as Node.js does, because the loader would bind the system's library to parts of that one.
 */
EXPORT double mr_tls_load(double functions) {
  struct openssl *ssl = (struct openssl *)(i64)functions;
  void *library = dlopen && dlsym ? dlopen(0, RTLD_NOW) : 0;
  if (library && !dlsym(library, "SSL_CTX_new")) library = dlopen("libssl.so.3", RTLD_NOW);
  if (!library) return 0;
#define FIND(result, name, ...) if (!(ssl->name = dlsym(library, #name))) return 0;
  TLS_FUNCTIONS(FIND)
  return 1;
}

/* Without this acknowledgement, a resumed TLS 1.2 session would forget the name. */
static i32 accept_any_name(void) { return 0; }

static i32 use_key(const struct openssl *ssl, void *context, const char *pem, const char *passphrase) {
  void *text = ssl->BIO_new_mem_buf(pem, -1);
  void *key = text ? ssl->PEM_read_bio_PrivateKey(text, 0, 0, passphrase) : 0;
  i32 is_used = key && ssl->SSL_CTX_use_PrivateKey(context, key) == 1;
  ssl->EVP_PKEY_free(key);
  ssl->BIO_free(text);
  return is_used && ssl->SSL_CTX_check_private_key(context) == 1;
}

enum { AS_CHAIN, AS_ANCHORS, AS_NAMED_ANCHORS };

static i32 use_certificates(const struct openssl *ssl, void *context, const char *pem, i32 how) {
  void *text = ssl->BIO_new_mem_buf(pem, -1);
  void *one;
  i32 count, is_used = text != 0;
  for (count = 0; is_used && (one = ssl->PEM_read_bio_X509(text, 0, 0, "")); count++) {
    if (how != AS_CHAIN) is_used = ssl->X509_STORE_add_cert(ssl->SSL_CTX_get_cert_store(context), one) == 1;
    else if (count == 0) is_used = ssl->SSL_CTX_use_certificate(context, one) == 1;
    else is_used = ssl->SSL_CTX_ctrl(context, CTRL_CHAIN_CERT, 1, one) == 1;
    if (how == AS_NAMED_ANCHORS) ssl->SSL_CTX_add_client_CA(context, one);
    ssl->X509_free(one);
  }
  ssl->BIO_free(text);
  return is_used;
}

/*
 * Returns the context's address, or 0. `versions` is min << 16 | max. Strings are NUL-terminated. With `names_anchors`,
 * the server sends the names of its trusted CAs to clients.
 */
EXPORT double mr_tls_context(double versions, const char *ciphers, const char *key,
                             const char *passphrase, const char *chain, const char *anchors,
                             double names_anchors, double functions) {
  const struct openssl *ssl = (struct openssl *)(i64)functions;
  void *context = ssl->SSL_CTX_new(ssl->TLS_method());
  i32 is_whole;
  if (!context) return 0;
  /* The listener's settings and certificate_policy.ts decide, and not a policy of the distribution. */
  ssl->SSL_CTX_set_security_level(context, 0);
  ssl->SSL_CTX_set_options(context, OPTIONS);
  ssl->SSL_CTX_ctrl(context, CTRL_MODE, MODES, 0);
  ssl->SSL_CTX_ctrl(context, CTRL_READ_AHEAD, 1, 0);
  ssl->SSL_CTX_ctrl(context, CTRL_SESSION_CACHE, 0, 0); /* tickets need no memory here */
  ssl->SSL_CTX_set_default_read_buffer_len(context, TLS_READ_BYTES);
  ssl->SSL_CTX_callback_ctrl(context, CTRL_SERVERNAME_CALLBACK, accept_any_name);
  is_whole = ssl->SSL_CTX_ctrl(context, CTRL_MIN_VERSION, (i64)versions >> 16, 0) &&
             ssl->SSL_CTX_ctrl(context, CTRL_MAX_VERSION, (i64)versions & 0xffff, 0) &&
             ssl->SSL_CTX_set_cipher_list(context, ciphers) &&
             ssl->SSL_CTX_set_ciphersuites(context, TLS13_SUITES) &&
             ssl->SSL_CTX_set_session_id_context(context, "millrace", 8) &&
             ssl->X509_STORE_set_flags(ssl->SSL_CTX_get_cert_store(context), PARTIAL_CHAIN) &&
             use_certificates(ssl, context, chain, AS_CHAIN) && use_key(ssl, context, key, passphrase) &&
             use_certificates(ssl, context, anchors, names_anchors ? AS_NAMED_ANCHORS : AS_ANCHORS);
  ssl->ERR_clear_error();
  if (!is_whole) ssl->SSL_CTX_free(context);
  return is_whole ? (double)(i64)context : 0;
}

/* Open connections keep their reference to the context. */
EXPORT double mr_tls_context_free(double context, double functions) {
  ((struct openssl *)(i64)functions)->SSL_CTX_free((void *)(i64)context);
  return 0;
}

/* `verify`: OpenSSL's SSL_VERIFY_* bits. 0: out of memory. */
EXPORT double mr_tls_begin(double address, double context, double verify, double functions) {
  const struct openssl *ssl = (struct openssl *)(i64)functions;
  struct slot *slot = (struct slot *)(i64)address;
  void *tls = ssl->SSL_new((void *)(i64)context), *buffer = ssl->BIO_new(ssl->BIO_f_buffer());
  void *in = ssl->BIO_new_socket(slot->fd, 0), *out = ssl->BIO_new_socket(slot->fd, 0);
  if (!tls || !buffer || !in || !out) {
    ssl->SSL_free(tls);
    ssl->BIO_free(buffer);
    ssl->BIO_free(in);
    ssl->BIO_free(out);
    ssl->ERR_clear_error();
    return 0;
  }
  ssl->SSL_set_bio(tls, in, ssl->BIO_push(buffer, out));
  ssl->SSL_set_verify(tls, (i32)verify, 0);
  ssl->SSL_set_accept_state(tls);
  slot->tls = tls;
  slot->ssl = ssl;
  return 1;
}

/*
 * Makes a connection that has just begun the client. Its peer's certificate must be for `verified_host`, and it asks
 * for `server_name`, unless they are empty. 0: OpenSSL rejects a name.
 */
EXPORT double mr_tls_connect(double address, const char *verified_host, const char *server_name) {
  struct slot *slot = (struct slot *)(i64)address;
  const struct openssl *ssl = slot->ssl;
  i32 is_named;
  ssl->SSL_set_connect_state(slot->tls);
  ssl->SSL_set_security_level(slot->tls, 1); /* no certificate policy in JavaScript rejects weak signatures here */
  ssl->SSL_set_hostflags(slot->tls, NO_PARTIAL_WILDCARDS);
  is_named = (!*verified_host || ssl->SSL_set1_host(slot->tls, verified_host) == 1) &&
             (!*server_name || ssl->SSL_ctrl(slot->tls, CTRL_SERVERNAME, 0, server_name) == 1);
  ssl->ERR_clear_error();
  slot->tls_has_more = 1; /* the client speaks first */
  return is_named;
}

EXPORT double mr_tls_end(double address) {
  struct slot *slot = (struct slot *)(i64)address;
  slot->ssl->SSL_free(slot->tls);
  return 0;
}

/* TELL_CERTIFICATE + n: the nth issuer in the verified chain, which a resumed session does not have. */
enum { TELL_SERVER_NAME, TELL_VERIFY_ERROR, TELL_ERROR, TELL_CERTIFICATE };

/* No shard may be using the socket. Returns the value's length (0 if absent), and writes the value if it fits. */
EXPORT double mr_tls_tell(double address, double what, u8 *out, double room) {
  struct slot *slot = (struct slot *)(i64)address;
  i64 verified = slot->ssl->SSL_get_verify_result(slot->tls), length = 0;
  const char *text = 0;
  if (what >= TELL_CERTIFICATE) {
    i32 depth = (i32)what - TELL_CERTIFICATE;
    void *certificate = depth == 0 ? slot->ssl->SSL_get0_peer_certificate(slot->tls)
                                   : slot->ssl->OPENSSL_sk_value(slot->ssl->SSL_get0_verified_chain(slot->tls), depth);
    if (certificate) length = slot->ssl->i2d_X509(certificate, 0);
    if (length > 0 && length <= room) slot->ssl->i2d_X509(certificate, &out);
    return (double)length;
  }
  if (what == TELL_SERVER_NAME) text = slot->ssl->SSL_get_servername(slot->tls, 0);
  if (what == TELL_VERIFY_ERROR && verified != 0) text = slot->ssl->X509_verify_cert_error_string(verified);
  if (what == TELL_ERROR && slot->tls_error != 0) text = slot->ssl->ERR_reason_error_string(slot->tls_error);
  for (; text && text[length]; length++) {
    if (length < room) out[length] = (u8)text[length];
  }
  return (double)length;
}

/* SSL_get_error blames the connection for any error in the thread's queue, which the host's crypto shares. */
static void tls_forget_errors(struct slot *slot) {
  if (slot->ssl->ERR_peek_error() != 0) slot->ssl->ERR_clear_error();
}

/* For a call that returned `result` <= 0: -EAGAIN, 0 when the peer has ended, or -ECONNRESET. */
static i64 tls_outcome(struct slot *slot, i32 result, i32 *wants_write) {
  i32 error = slot->ssl->SSL_get_error(slot->tls, result);
  *wants_write = error == SSL_WANTS_WRITE;
  if (error == SSL_WANTS_READ || error == SSL_WANTS_WRITE) return -ERR_AGAIN;
  if (error == SSL_FAILED && slot->tls_error == 0) slot->tls_error = slot->ssl->ERR_peek_error();
  slot->ssl->ERR_clear_error(); /* the queue is the thread's: the next connection must find it empty */
  return error == SSL_PEER_ENDED ? 0 : -ERR_CONNRESET;
}

/* 1 when it is complete, else as `tls_outcome`. */
static i64 tls_handshake(struct slot *slot) {
  i32 result;
  tls_forget_errors(slot);
  result = slot->ssl->SSL_do_handshake(slot->tls);
  return result == 1 ? 1 : tls_outcome(slot, result, &slot->tls_has_more);
}

/* As recv. Sets `tls_has_more` when it must be called again although the socket may not be readable. */
static i64 tls_receive(struct slot *slot, u8 *target, i64 room) {
  i64 count = 0;
  tls_forget_errors(slot);
  do {
    i32 result = slot->ssl->SSL_read(slot->tls, target + count, (i32)(room - count));
    if (result <= 0) {
      i64 outcome = tls_outcome(slot, result, &slot->tls_has_more);
      if (outcome != -ERR_AGAIN) slot->tls_has_more = 1;
      return count > 0 ? count : outcome;
    }
    count += result;
    slot->tls_has_more = slot->ssl->SSL_has_pending(slot->tls);
  } while (count < room && (slot->tls_has_more || count >= TLS_READ_BYTES / 2));
  return count;
}

/* As send. After -EAGAIN the same bytes must be offered again. */
static i64 tls_send(struct slot *slot, const u8 *bytes, i64 length) {
  i64 sent = 0;
  tls_forget_errors(slot);
  while (sent < length) {
    i32 wants_write, result = slot->ssl->SSL_write(slot->tls, bytes + sent, (i32)(length - sent));
    if (result <= 0) {
      if (tls_outcome(slot, result, &wants_write) != -ERR_AGAIN) return -ERR_CONNRESET;
      return sent > 0 ? sent : -ERR_AGAIN;
    }
    sent += result;
  }
  return sent;
}

/* The write buffer must be empty. */
static void tls_size_buffer(struct slot *slot, i32 is_large) {
  i64 size = is_large ? TLS_WRITE_BYTES : TLS_IDLE_WRITE_BYTES;
  void *out = slot->ssl->SSL_get_wbio(slot->tls);
  if (slot->ssl->BIO_int_ctrl(out, BIO_BUFFER_SIZE, size, 1) != 1) slot->ssl->ERR_clear_error();
}

/* 0 when all records have gone to the socket. */
static i64 tls_flush(struct slot *slot) {
  void *out = slot->ssl->SSL_get_wbio(slot->tls);
  if (slot->ssl->BIO_ctrl(out, BIO_FLUSH, 0, 0) > 0) return 0;
  return slot->ssl->BIO_test_flags(out, BIO_SHOULD_RETRY) ? -ERR_AGAIN : -ERR_CONNRESET;
}

/* Sends close_notify. It may be called again after -EAGAIN. */
static i64 tls_send_end(struct slot *slot) {
  i64 result = tls_flush(slot);
  if (result < 0 || slot->segment_done) return result;
  slot->segment_done = 1;
  slot->ssl->SSL_shutdown(slot->tls); /* the empty buffer always takes the alert */
  slot->ssl->ERR_clear_error();
  return tls_flush(slot);
}

#else

EXPORT double mr_tls_load(void) { return 0; }
EXPORT double mr_tls_context(void) { return 0; }
EXPORT double mr_tls_context_free(void) { return 0; }
EXPORT double mr_tls_begin(void) { return 0; }
EXPORT double mr_tls_connect(void) { return 0; }
EXPORT double mr_tls_end(void) { return 0; }
EXPORT double mr_tls_tell(void) { return 0; }
#define tls_handshake(slot) (-ERR_NOSYS)
#define tls_receive(slot, target, room) (-ERR_NOSYS)
#define tls_send(slot, bytes, length) (-ERR_NOSYS)
#define tls_size_buffer(slot, is_large) ((void)0)
#define tls_flush(slot) (-ERR_NOSYS)
#define tls_send_end(slot) (-ERR_NOSYS)

#endif
