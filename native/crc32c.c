/*
 * CRC-32C (Castagnoli, reflected polynomial 0x82f63b78). Four ways, the best one chosen at run time:
 *
 *   4 folding      256 bytes a step with 512-bit carry-less multiplication    (not TinyCC)
 *   3 mixed        the instruction, and 128-bit multiplication beside it      (not TinyCC)
 *   2 instruction  three interleaved streams of the processor's CRC instruction
 *   1 table        eight bytes a step from tables
 *
 * (Folding with 128-bit multiplication alone was measured at half the speed of the instruction on Zen 4.)
 * A "state" is a CRC register without the inversion before and after. Constants are derived at start,
 * not copied: x_power(n) is x^n modulo the polynomial.
 */
#include "shim.h"

#define POLYNOMIAL 0x82f63b78u

enum { CRC_TABLE = 1, CRC_INSTRUCTION = 2, CRC_MIXED = 3, CRC_FOLD = 4 };

struct power_table {
  u32 of[4][256];
};

/* The caller's memory: written by mr_crc_prepare, then only read. CRC_TABLES_BYTES in shim_native.ts. */
struct crc_tables {
  u64 fold_step_256[2], fold_step_64[2];
  i32 kind;
  u32 slices[8][256];
  struct power_table power_long, power_short, power_mixed;
};

#define TABLES_AT(address) ((struct crc_tables *)(i64)(address))

/* a * b modulo the polynomial; bit 31 is the coefficient of x^0, as in the CRC register itself. */
static u32 multiply(u32 a, u32 b) {
  u32 product = 0;
  u32 bit;
  for (bit = 0x80000000u; bit != 0; bit >>= 1) {
    if (a & bit) product ^= b;
    b = (b >> 1) ^ ((b & 1) ? POLYNOMIAL : 0);
  }
  return product;
}

static u32 x_power(u64 exponent) {
  u32 result = 0x80000000u; /* x^0 */
  u32 square = 0x40000000u; /* x^1 */
  for (; exponent != 0; exponent >>= 1) {
    if (exponent & 1) result = multiply(result, square);
    square = multiply(square, square);
  }
  return result;
}

static u32 crc_by_table(const struct crc_tables *tables, u32 state, const u8 *bytes, i64 length) {
  const u32 (*slices)[256] = tables->slices;
  const u8 *end = bytes + length;
  while (end - bytes >= 8) {
    u32 low = state ^ ((u32)bytes[0] | (u32)bytes[1] << 8 | (u32)bytes[2] << 16 | (u32)bytes[3] << 24);
    state = slices[7][low & 0xff] ^ slices[6][(low >> 8) & 0xff] ^
            slices[5][(low >> 16) & 0xff] ^ slices[4][low >> 24] ^ slices[3][bytes[4]] ^
            slices[2][bytes[5]] ^ slices[1][bytes[6]] ^ slices[0][bytes[7]];
    bytes += 8;
  }
  while (bytes < end) state = slices[0][(state ^ *bytes++) & 0xff] ^ (state >> 8);
  return state;
}

static void make_table(struct crc_tables *tables) {
  u32 (*slices)[256] = tables->slices;
  i32 i, slice;
  for (i = 0; i < 256; i++) {
    u32 state = (u32)i;
    i32 bit;
    for (bit = 0; bit < 8; bit++) state = (state >> 1) ^ ((state & 1) ? POLYNOMIAL : 0);
    slices[0][i] = state;
  }
  for (slice = 1; slice < 8; slice++) {
    for (i = 0; i < 256; i++) {
      u32 state = slices[slice - 1][i];
      slices[slice][i] = slices[0][state & 0xff] ^ (state >> 8);
    }
  }
}

/*
 * What a processor's file provides: `crc_detect`, the best way it has; `crc_serial`, any length with the
 * CRC instruction; `crc_streams`, three adjacent streams of `stream` bytes (a multiple of 32) at once, the
 * first from states[0], the others from 0.
 */
#if defined(__x86_64__)
#include "crc32c_x86.h"
#elif defined(__aarch64__)
#include "crc32c_arm.h"
#endif

/*
 * A CRC instruction has a latency of about three cycles and a throughput of one: three streams keep it
 * busy. crc(ABC) = crc(A) x^(8|BC|) + crc(B) x^(8|C|) + crc(C); a multiplication by a fixed power is four
 * table look-ups.
 */
#define STREAM_LONG 4096
#define STREAM_SHORT 256

static void make_power_table(struct power_table *table, u64 bytes) {
  u32 power = x_power(8 * bytes);
  i32 slice, i;
  for (slice = 0; slice < 4; slice++) {
    table->of[slice][0] = 0;
    for (i = 1; i < 256; i <<= 1) {
      u32 product = multiply((u32)i << (8 * slice), power);
      i32 j;
      for (j = 0; j < i; j++) table->of[slice][i + j] = table->of[slice][j] ^ product;
    }
  }
}

static u32 times_power(const struct power_table *table, u32 state) {
  return table->of[0][state & 0xff] ^ table->of[1][(state >> 8) & 0xff] ^
         table->of[2][(state >> 16) & 0xff] ^ table->of[3][state >> 24];
}

static u32 crc_block(u32 state, const u8 *bytes, i64 stream, const struct power_table *power) {
  u32 states[3];
  states[0] = state;
  crc_streams(states, bytes, stream);
  return times_power(power, times_power(power, states[0]) ^ states[1]) ^ states[2];
}

static u32 crc_by_instruction(const struct crc_tables *tables, u32 state, const u8 *bytes, i64 length) {
  for (; length >= 3 * STREAM_LONG; length -= 3 * STREAM_LONG, bytes += 3 * STREAM_LONG) {
    state = crc_block(state, bytes, STREAM_LONG, &tables->power_long);
  }
  for (; length >= 3 * STREAM_SHORT; length -= 3 * STREAM_SHORT, bytes += 3 * STREAM_SHORT) {
    state = crc_block(state, bytes, STREAM_SHORT, &tables->power_short);
  }
  return crc_serial(state, bytes, length);
}

#if defined(CRC_CAN_FOLD)
/* Three blocks fit into what a scan of a batch checks at a time. */
#define STREAM_MIXED 1024
#define MIXED_BYTES (5 * STREAM_MIXED)

static u32 crc_by_both(const struct crc_tables *tables, u32 state, const u8 *bytes, i64 length) {
  for (; length >= MIXED_BYTES; length -= MIXED_BYTES, bytes += MIXED_BYTES) {
    u32 states[3];
    i32 i;
    state = fold_beside_streams(tables, state, states, bytes, STREAM_MIXED);
    for (i = 0; i < 3; i++) state = times_power(&tables->power_mixed, state) ^ states[i];
  }
  return crc_by_instruction(tables, state, bytes, length);
}
#endif

/* Returns the way that these tables take: the best one for 0, or a slower one, which tests compare. */
EXPORT double mr_crc_prepare(double address, double at_most) {
  struct crc_tables *tables = TABLES_AT(address);
  i32 best = crc_detect();
  make_table(tables);
  make_power_table(&tables->power_long, STREAM_LONG);
  make_power_table(&tables->power_short, STREAM_SHORT);
#if defined(CRC_CAN_FOLD)
  make_power_table(&tables->power_mixed, STREAM_MIXED);
  fold_prepare(tables);
#endif
  tables->kind = at_most > 0 && at_most < best ? (i32)at_most : best;
  return tables->kind;
}

static u32 crc_update(const struct crc_tables *tables, u32 state, const u8 *bytes, i64 length) {
#if defined(CRC_CAN_FOLD)
  if (tables->kind == CRC_FOLD && length >= FOLD_BYTES_MIN) {
    return crc_by_folding(tables, state, bytes, length);
  }
  if (tables->kind == CRC_MIXED) return crc_by_both(tables, state, bytes, length);
#endif
  if (tables->kind >= CRC_INSTRUCTION) return crc_by_instruction(tables, state, bytes, length);
  return crc_by_table(tables, state, bytes, length);
}

EXPORT double mr_crc32c(const u8 *bytes, double start, double end, double seed, double address) {
  const struct crc_tables *tables = TABLES_AT(address);
  u32 state = ~(u32)(i64)seed;
  return (double)(i64)(u32)~crc_update(tables, state, bytes + (i64)start, (i64)end - (i64)start);
}
