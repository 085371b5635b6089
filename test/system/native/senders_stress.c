/*
 * Sender threads under ThreadSanitizer: many jobs over a few sockets, each compared byte for byte, one in
 * eight cut off by a shutdown. Prints "ok", or dies. The C library is linked here: the sanitizer needs it.
 *
 *   cc -g -O1 -fsanitize=thread -o stress test/system/native/senders_stress.c && ./stress
 */
#define _GNU_SOURCE
#include "../../../native/shim.c"

extern int socketpair(int, int, int, int *);
extern long read(int, void *, unsigned long);
extern long pwrite(int, const void *, unsigned long, long);
extern int close(int);
extern int shutdown(int, int);
extern int fcntl(int, int, ...);
extern int memfd_create(const char *, unsigned);
extern int printf(const char *, ...);
extern void abort(void);

enum { FILE_BYTES = 1 << 20, SOCKETS = 12, ROUNDS = 8, THREADS = 4, HEAD = 5, TAIL = 3 };

static u8 content[FILE_BYTES];

static void check(int holds, const char *what) {
  if (holds) return;
  printf("%s\n", what);
  abort();
}

/* Takes the whole answer of one job, or what came before the cut. */
static void receive(int socket, i64 position, i64 length, int is_cut) {
  static u8 buffer[65536];
  i64 at = 0;
  i64 total = HEAD + length + TAIL;
  while (at < total) {
    i64 got = read(socket, buffer, min_i64(sizeof buffer, total - at));
    i64 i;
    if (got <= 0 && is_cut) return;
    check(got > 0, "the answer ended early");
    for (i = 0; i < got; i++, at++) {
      i64 in_file = at - HEAD;
      u8 wanted = at < HEAD ? (u8)at : in_file < length ? content[position + in_file] : (u8)(at - HEAD - length + 100);
      check(buffer[i] == wanted, "a wrong byte");
    }
  }
}

int main(void) {
  static const u8 text[HEAD + TAIL] = {0, 1, 2, 3, 4, 100, 101, 102};
  int file = memfd_create("content", 0);
  double senders = mr_senders_open(THREADS);
  int channel = (int)mr_senders_channel(senders);
  int round, i;
  check(senders > 0, "no threads");
  fcntl(channel, F_SETFL, 0);
  for (i = 0; i < FILE_BYTES; i++) content[i] = (u8)(i * 7 + (i >> 8));
  check(pwrite(file, content, FILE_BYTES, 0) == FILE_BYTES, "pwrite");
  for (round = 0; round < ROUNDS; round++) {
    int ends[SOCKETS][2];
    for (i = 0; i < SOCKETS; i++) {
      i64 length = FILE_BYTES / 2 + i * 31;
      double job[8] = {0, file, (round * 977 + i) % 1000, length, i % 4, HEAD, TAIL, 4096};
      check(socketpair(AF_UNIX, SOCK_STREAM, 0, ends[i]) == 0, "socketpair");
      fcntl(ends[i][0], F_SETFL, O_NONBLOCK);
      job[0] = ends[i][0];
      check(mr_senders_send(senders, i, job, text) == 0, "send");
    }
    for (i = 0; i < SOCKETS; i++) {
      int is_cut = (round + i) % 8 == 0;
      if (is_cut) shutdown(ends[i][0], 2);
      receive(ends[i][1], (round * 977 + i) % 1000, FILE_BYTES / 2 + i * 31, is_cut);
    }
    for (i = 0; i < SOCKETS; i++) {
      i32 words[2];
      check(read(channel, words, sizeof words) == sizeof words, "a result");
      check(words[0] >= 0 && words[0] < SOCKETS, "a slot");
      check(words[1] == 0 || (round + words[0]) % 8 == 0, "a job that failed");
    }
    for (i = 0; i < SOCKETS; i++) {
      close(ends[i][0]);
      close(ends[i][1]);
    }
  }
  mr_senders_close(senders);
  printf("ok\n");
  return 0;
}
