/*
 * Decompresses snappy and LZ4 blocks and validates their records while they are in the CPU cache, retaining nothing.
 * TypeScript parses the framing and locates the blocks. The input is untrusted: no access may leave its buffer.
 */
#include "record_walk.c"
#include "threads.c"

/* The maximum decompressed size of a block, which is LZ4's largest block size. */
#define UNPACKED_MAX (4 << 20)
/* Copies proceed in 16-byte steps and may overshoot, so the output buffer is padded. */
#define STEP 16
#define ROOM (UNPACKED_MAX + 2 * STEP)

enum { KIND_STORED, KIND_SNAPPY, KIND_LZ4 };

/* Results in addition to the scan errors: a corrupt block, and output that exceeds the limit. */
#define BLOCK_DAMAGED 100
#define UNPACKS_TO_MORE 101

/* TypeScript fills this in. `most` limits the decompressed size, and is at most UNPACKED_MAX. */
struct packed_block {
  double start, end, kind, most;
};

/* Allows unaligned access to memory of any type. */
typedef u64 __attribute__((aligned(1), may_alias)) word;

static ALWAYS_INLINE void copy_step(u8 *to, const u8 *from) {
  u64 low = ((const word *)from)[0];
  u64 high = ((const word *)from)[1];
  ((word *)to)[0] = low;
  ((word *)to)[1] = high;
}

/* Copies `size` literal bytes. `left` is the number of readable bytes at `from`. */
static ALWAYS_INLINE void copy_input(u8 *to, const u8 *from, i64 size, i64 left) {
  i64 at;
  if (size <= STEP && left >= STEP) {
    copy_step(to, from);
    return;
  }
  for (at = 0; at + STEP <= left && at < size; at += STEP) copy_step(to + at, from + at);
  for (; at < size; at++) to[at] = from[at];
}

/* Copies `size` bytes from `distance` before `to`. An overlap repeats the pattern. */
static ALWAYS_INLINE void copy_match(u8 *to, i64 distance, i64 size) {
  const u8 *from = to - distance;
  i64 at;
  if (distance >= STEP) {
    for (at = 0; at < size; at += STEP) copy_step(to + at, from + at);
  } else {
    for (at = 0; at < size; at++) to[at] = from[at];
  }
}

/* Returns the decompressed size, or -1. `out` holds `most` bytes plus padding for overshoot. */
static i64 unpack_snappy(const u8 *at, const u8 *end, u8 *out, i64 most) {
  i64 size = 0;
  i64 done = 0;
  i32 shift = 0;
  for (;;) {
    if (at == end || shift > 28) return -1;
    size |= (i64)(*at & 0x7f) << shift;
    if (*at++ < 0x80) break;
    shift += 7;
  }
  if (size > most) return -1;
  while (at < end) {
    u32 tag = *at++;
    i64 length, distance;
    if ((tag & 3) == 0) {
      length = (tag >> 2) + 1;
      if (length > 60) {
        i32 bytes = (i32)length - 60;
        i32 i;
        if (end - at < bytes) return -1;
        length = 0;
        for (i = 0; i < bytes; i++) length |= (i64)at[i] << 8 * i;
        length++;
        at += bytes;
      }
      if (length > end - at || length > size - done) return -1;
      copy_input(out + done, at, length, end - at);
      at += length;
      done += length;
      continue;
    }
    if ((tag & 3) == 1) {
      if (at == end) return -1;
      length = 4 + (tag >> 2 & 7);
      distance = (i64)(tag >> 5) << 8 | *at++;
    } else {
      i32 bytes = (tag & 3) == 2 ? 2 : 4;
      if (end - at < bytes) return -1;
      length = (tag >> 2) + 1;
      distance = (i64)at[0] | (i64)at[1] << 8;
      if (bytes == 4) distance |= (i64)at[2] << 16 | (i64)at[3] << 24;
      at += bytes;
    }
    if (distance == 0 || distance > done || length > size - done) return -1;
    copy_match(out + done, distance, length);
    done += length;
  }
  return done == size ? done : -1;
}

/* Reads the extension of a token length of 15. Returns -1 if the input ends. */
static ALWAYS_INLINE i64 more_length(const u8 **at, const u8 *end) {
  i64 length = 0;
  u32 byte;
  do {
    if (*at == end) return -1;
    byte = *(*at)++;
    length += byte;
  } while (byte == 255);
  return length;
}

static i64 unpack_lz4(const u8 *at, const u8 *end, u8 *out, i64 most) {
  i64 done = 0;
  while (at < end) {
    u32 token = *at++;
    i64 length = token >> 4;
    i64 distance, more;
    if (length == 15) {
      if ((more = more_length(&at, end)) < 0) return -1;
      length += more;
    }
    if (length > end - at || length > most - done) return -1;
    copy_input(out + done, at, length, end - at);
    at += length;
    done += length;
    if (at == end) return done; /* the last sequence has no match */
    if (end - at < 2) return -1;
    distance = (i64)at[0] | (i64)at[1] << 8;
    at += 2;
    length = (token & 15) + 4;
    if ((token & 15) == 15) {
      if ((more = more_length(&at, end)) < 0) return -1;
      length += more;
    }
    if (distance == 0 || distance > done || length > most - done) return -1;
    copy_match(out + done, distance, length);
    done += length;
  }
  return -1;
}

/* Decompresses each block into `room` and validates it, up to `left` bytes in total. Returns SCAN_OK or the error. */
static i32 unpack_and_walk(struct record_walk *walk, const u8 *bytes, const struct packed_block *blocks,
                           i32 count, u8 *room, i64 left) {
  i32 i;
  for (i = 0; i < count; i++) {
    const u8 *at = bytes + (i64)blocks[i].start;
    const u8 *end = bytes + (i64)blocks[i].end;
    i32 kind = (i32)blocks[i].kind;
    i32 reason;
    if (kind != KIND_STORED) {
      i64 most = min_i64((i64)blocks[i].most, left);
      i64 size = kind == KIND_SNAPPY ? unpack_snappy(at, end, room, most) : unpack_lz4(at, end, room, most);
      if (size < 0) return most < blocks[i].most ? UNPACKS_TO_MORE : BLOCK_DAMAGED;
      left -= size;
      at = room;
      end = room + size;
    }
    reason = walk_piece(walk, at, end);
    if (reason != SCAN_OK) return reason;
  }
  return SCAN_OK;
}

/* `room` is the address of the caller's scratch buffer of ROOM bytes. */
EXPORT double mr_unpack_and_walk(struct record_walk *walk, const u8 *bytes, const struct packed_block *blocks,
                                 double count, double most, double room) {
  return unpack_and_walk(walk, bytes, blocks, (i32)count, (u8 *)(i64)room, (i64)most);
}

/* Copies from[start, start + size) to `to`. For small sizes this is cheaper than the runtime's copy. */
EXPORT double mr_copy(u8 *to, const u8 *from, double start, double size) {
  const u8 *source = from + (i64)start;
  i64 length = (i64)size;
  i64 at;
  if (length < STEP) {
    for (at = 0; at < length; at++) to[at] = source[at];
    return 0;
  }
  for (at = 0; at < length - STEP; at += STEP) copy_step(to + at, source + at);
  copy_step(to + length - STEP, source + length - STEP);
  return 0;
}
