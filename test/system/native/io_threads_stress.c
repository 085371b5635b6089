/*
 * Sync threads under ThreadSanitizer: each slot syncs again and again, every third time a descriptor that is
 * none. Prints "ok", or dies. The C library is linked here: the sanitizer needs it.
 *
 *   cc -g -O1 -fsanitize=thread -o stress test/system/native/file_syncs_stress.c && ./stress
 */
#define _GNU_SOURCE
#include "../../../native/shim.c"

extern long read(int, void *, unsigned long);
extern int fcntl(int, int, ...);
extern int memfd_create(const char *, unsigned);
extern int printf(const char *, ...);
extern void abort(void);

enum { SYNCS = 4000, CLOSED_FD = 1 << 30, BAD_DESCRIPTOR = -9 };

static u8 page[4096] __attribute__((aligned(4096)));
static void check(int holds, const char *what) {
  if (holds) return;
  printf("%s\n", what);
  abort();
}

static double begin(double syncs, i32 slot, i32 number, i32 file) {
  return mr_file_syncs_begin(syncs, slot, number % 3 == 0 ? CLOSED_FD : file, page, number % 3 == 1 ? sizeof page : 0, 4096, 0);
}

int main(void) {
  i32 file = memfd_create("file", 0);
  double syncs = mr_file_syncs_open();
  i32 channel = (i32)mr_file_syncs_channel(syncs);
  i32 numbers[FILE_SYNCS_MAX];
  i32 begun = 0, over = 0, slot;
  check(syncs > 0, "no channel");
  fcntl(channel, F_SETFL, 0);
  for (slot = 0; slot < FILE_SYNCS_MAX; slot++) {
    numbers[slot] = begun++;
    check(begin(syncs, slot, numbers[slot], file) == 0, "begin");
  }
  while (over < begun) {
    i32 words[2];
    check(read(channel, words, sizeof words) == sizeof words, "a result");
    slot = words[0];
    check(slot >= 0 && slot < FILE_SYNCS_MAX, "a slot");
    check(words[1] == (numbers[slot] % 3 == 0 ? BAD_DESCRIPTOR : 0), "the result of another sync");
    over++;
    if (begun == SYNCS) continue;
    numbers[slot] = begun++;
    check(begin(syncs, slot, numbers[slot], file) == 0, "begin again");
  }
  printf("ok\n");
  return 0;
}
