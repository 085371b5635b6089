/*
 * The send helper under ThreadSanitizer: each job leaves once, whoever claims it, and has left when the turn
 * is finished. Prints "ok", or dies. The C library is linked here: the sanitizer needs it.
 */
#include "../../../native/shim.c"

extern int printf(const char *, ...);
extern void abort(void);

enum { SOCKETS = 60, TURNS = 400, CLOSED_FD = 1 << 30 };

static i32 ends[SOCKETS][2];

static void check(int holds, const char *what) {
  if (holds) return;
  printf("%s\n", what);
  abort();
}

static void take_one_turn(struct helper *helper, i32 turn) {
  double address = (double)(i64)helper;
  i32 count = 1 + turn * 7 % SOCKETS, broken = turn % count, i;
  for (i = 0; i < count; i++) {
    i32 *job = helper->jobs + i * RING_JOB_WORDS;
    job[0] = i == broken ? CLOSED_FD : ends[i][1];
    job[1] = i;
    job[2] = 1;
    helper->bytes[i] = (u8)(turn + i);
    if (i % (1 + turn % 13) == 0) mr_helper_offer(address, i + 1);
  }
  check(mr_helper_finish(address, count) == 1, "one falls short");
  for (i = 0; i < count; i++) {
    u8 got[2] = {0, 0};
    double length = mr_recv(ends[i][0], got, 0, sizeof got);
    check(i == broken ? length < 0 : length == 1 && got[0] == (u8)(turn + i), "its byte, once");
  }
}

int main(void) {
  double ring = mr_ring_open(); /* a system without io_uring has no helper */
  i32 i, turn;
  for (i = 0; i < SOCKETS; i++) check(open_channel(ends[i]) == 0, "sockets");
  for (i = 0; ring > 0 && i < 5; i++) {
    double helper = mr_helper_open(ring);
    check(helper > 0, "a helper");
    for (turn = 0; turn < i * TURNS; turn++) take_one_turn((struct helper *)(i64)helper, turn);
    mr_helper_close(helper);
  }
  printf("ok\n");
  return 0;
}
