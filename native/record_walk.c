/*
 * Validates the records of a compressed batch during decompression, in chunks that may end anywhere and are not
 * retained. A record within one chunk is parsed as in an uncompressed batch; one that spans chunks is parsed byte by
 * byte. record_walk.ts has the TypeScript equivalent.
 */
#include "batch_scan.c"

enum {
  FIELD_LENGTH, FIELD_ATTRIBUTES, FIELD_TIMESTAMP, FIELD_OFFSET, FIELD_KEY, FIELD_VALUE, FIELD_HEADERS,
  FIELD_HEADER_KEY, FIELD_HEADER_VALUE
};

/* The memory of a RecordWalk (record_walk.ts), which reads and writes the doubles. */
struct record_walk {
  double base_timestamp, count;
  double index, reason, uneven, max_timestamp, min_timestamp, first_null_key;
  /* The remaining fields are private to this file. They track a record that spans chunks. */
  double timestamp;
  u64 number;
  i64 record_left, skip;
  i32 field, shift, headers, delta;
};

#define UNFINISHED (-1)

/* Consumes one byte of a varint, and rejects a value wider than `bits` bits. */
static i32 take_byte(struct record_walk *w, u32 byte, i32 bits) {
  if (w->shift + 7 > bits && byte >> (bits - w->shift) != 0) return SCAN_BAD_RECORD_LENGTH;
  w->number |= (u64)(byte & 0x7f) << w->shift;
  if (byte >= 0x80) {
    w->shift += 7;
    return UNFINISHED;
  }
  w->shift = 0;
  return SCAN_OK;
}

/* The scan error for each malformed field. */
static i32 field_reason(i32 field) {
  switch (field) {
    case FIELD_TIMESTAMP: return SCAN_BAD_TIMESTAMP;
    case FIELD_OFFSET: return SCAN_BAD_OFFSET_DELTA;
    case FIELD_KEY: return SCAN_BAD_KEY;
    case FIELD_VALUE: return SCAN_BAD_VALUE;
    case FIELD_HEADERS:
    case FIELD_HEADER_KEY:
    case FIELD_HEADER_VALUE: return SCAN_BAD_HEADERS;
    default: return SCAN_BAD_RECORD_LENGTH;
  }
}

static void count_time(struct record_walk *w, double timestamp) {
  if (w->index == 0 || timestamp > w->max_timestamp) w->max_timestamp = timestamp;
  if (w->index == 0 || timestamp < w->min_timestamp) w->min_timestamp = timestamp;
}

/* The record's last field was read. */
static i32 end_record(struct record_walk *w) {
  if (w->record_left != 0) return SCAN_RECORD_LEFT_OVER;
  count_time(w, w->timestamp);
  if (w->delta != w->index && w->uneven == 0) w->uneven = w->index + 1;
  w->index++;
  w->field = FIELD_LENGTH;
  return SCAN_OK;
}

/* Handles the completed varint of the current field. */
static i32 take_number(struct record_walk *w) {
  u64 number = w->number;
  i64 value = (i64)(number >> 1) ^ -(i64)(number & 1);
  w->number = 0;
  switch (w->field) {
    case FIELD_LENGTH:
      if (value <= 0) return SCAN_BAD_RECORD_LENGTH;
      w->record_left = value;
      break;
    case FIELD_TIMESTAMP: {
      double magnitude = (double)(i64)(number >> 1);
      w->timestamp = w->base_timestamp + ((number & 1) ? -magnitude - 1 : magnitude);
      break;
    }
    case FIELD_OFFSET: w->delta = (i32)value; break;
    case FIELD_HEADERS:
      if (value < 0 || value > w->record_left) return SCAN_BAD_HEADERS;
      w->headers = (i32)value;
      if (value == 0) return end_record(w);
      break;
    default: /* the size of a key or value */
      if (value < (w->field == FIELD_HEADER_KEY ? 0 : -1) || value > w->record_left) return field_reason(w->field);
      if (value < 0 && w->field == FIELD_KEY && w->first_null_key < 0) w->first_null_key = w->index;
      w->skip = value > 0 ? value : 0;
      if (w->field == FIELD_HEADER_VALUE) {
        if (--w->headers > 0) w->field = FIELD_HEADER_KEY;
        else if (w->skip == 0) return end_record(w);
        return SCAN_OK;
      }
  }
  w->field++;
  return SCAN_OK;
}

/* Consumes one byte of a number, or skips key or value bytes. */
static i32 take_part(struct record_walk *w, const u8 **at, const u8 *end) {
  i32 reason;
  if (w->skip > 0) {
    i64 part = min_i64(w->skip, end - *at);
    *at += part;
    w->skip -= part;
    w->record_left -= part;
    return w->skip == 0 && w->field == FIELD_HEADER_VALUE && w->headers == 0 ? end_record(w) : SCAN_OK;
  }
  if (w->field != FIELD_LENGTH) w->record_left--;
  if (w->field == FIELD_ATTRIBUTES) {
    (*at)++;
    w->field++;
    return SCAN_OK;
  }
  reason = take_byte(w, *(*at)++, w->field == FIELD_TIMESTAMP ? 64 : 32);
  if (reason == UNFINISHED) return SCAN_OK;
  return reason == SCAN_OK ? take_number(w) : field_reason(w->field);
}

/* Advances by one step in a record that spans chunks. */
static i32 step(struct record_walk *w, const u8 **at, const u8 *end) {
  i32 reason = take_part(w, at, end);
  i32 is_over = w->field != FIELD_LENGTH && w->skip == 0 && w->record_left == 0;
  return reason == SCAN_OK && is_over ? field_reason(w->field) : reason;
}

/* Parses the complete records in [at, end). Returns the start of the first incomplete or invalid one. */
static const u8 *walk_whole(struct record_walk *w, const u8 *at, const u8 *end) {
  struct walk walk;
  struct walk_result result;
  i32 count = (i32)w->count;
  i32 reason = SCAN_OK;
  walk.base_timestamp = w->base_timestamp;
  walk.dense = 0;
  walk.last_delta = 0x7fffffff;
  walk.uneven = 0;
  result.max_timestamp = w->max_timestamp;
  result.min_timestamp = w->min_timestamp;
  result.first_null_key = (i32)w->first_null_key;
  for (walk.index = (i32)w->index; walk.index < count; walk.index++) {
    struct reader here;
    i32 length;
    here.at = at;
    here.span_end = here.piece_end = end;
    here.beyond = here.bad = 0;
    here.next = 0;
    READ_VARINT(length, &here, 0)
    /* `step` parses a malformed length again and reports the error. */
    if (here.bad || length <= 0 || length > end - here.at) break;
    here.span_end = here.piece_end = here.at + length;
    walk.previous_delta = -0x7fffffff - 1;
    reason = walk_record(&here, 0, &walk, &result);
    if (reason != SCAN_OK) break;
    at = here.span_end;
  }
  w->index = walk.index;
  w->reason = reason;
  if (walk.uneven && w->uneven == 0) w->uneven = walk.uneven;
  w->max_timestamp = result.max_timestamp;
  w->min_timestamp = result.min_timestamp;
  w->first_null_key = result.first_null_key;
  return at;
}

static i32 walk_piece(struct record_walk *w, const u8 *at, const u8 *end) {
  while (w->reason == SCAN_OK && at != end) {
    if (w->index == w->count) {
      w->reason = SCAN_BATCH_LEFT_OVER;
    } else if (w->field == FIELD_LENGTH && w->shift == 0) {
      const u8 *from = at;
      at = walk_whole(w, at, end);
      if (w->reason == SCAN_OK && at == from) w->reason = step(w, &at, end);
    } else {
      w->reason = step(w, &at, end);
    }
  }
  return (i32)w->reason;
}

/* Returns SCAN_OK or the scan error, in which case `index` identifies the invalid record. */
EXPORT double mr_walk_records(struct record_walk *walk, const u8 *bytes, double start, double end) {
  return walk_piece(walk, bytes + (i64)start, bytes + (i64)end);
}
