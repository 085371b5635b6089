/* reserve_memory MIB: touches that much memory, and then frees it as fast as others allocate.
 *
 * A virtual machine returns memory that stays free for two seconds to its host, and touching it again costs seconds
 * per GiB. A growing page cache would pay that throughout a long slice. Linux hands out the most recently freed pages
 * first, so with this program it gets touched ones. */
#define _GNU_SOURCE
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/sysinfo.h>
#include <unistd.h>

#define PAGE_BYTES 4096
#define STEP_BYTES (16L << 20)
/* More than the page cache grows by between two looks. */
#define AHEAD_BYTES (128L << 20)
#define LOOK_MICROS 50000

static long free_bytes(void) {
  struct sysinfo info;
  sysinfo(&info);
  return info.freeram * info.mem_unit;
}

int main(int argc, char **argv) {
  long held = argc == 2 ? (atol(argv[1]) << 20) / STEP_BYTES * STEP_BYTES : 0;
  /* The programs under test need memory too. */
  while (held > free_bytes() / 2) held -= STEP_BYTES;
  char *memory = mmap(NULL, held, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (memory == MAP_FAILED) {
    perror("usage: reserve_memory MIB");
    return 1;
  }
  madvise(memory, held, MADV_HUGEPAGE);
  for (long at = 0; at < held; at += PAGE_BYTES) ((volatile char *)memory)[at] = 1;
  long wanted_free = free_bytes() + AHEAD_BYTES;
  puts("ready");
  fflush(stdout);
  for (pid_t parent = getppid(); held > 0 && getppid() == parent; usleep(LOOK_MICROS)) {
    while (held > 0 && free_bytes() < wanted_free) {
      held -= STEP_BYTES;
      munmap(memory + held, STEP_BYTES);
    }
  }
}
