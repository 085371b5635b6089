import { assert } from "../../core/base/assert.ts";

/** Bounds of the broker, each with its reason; relations between them are asserted below. */

/**
 * Requests of one connection that are taken up and not yet answered. Clients send five to a few
 * hundred; a bound is needed because each holds some hundred bytes until its answer has left.
 */
export const REQUESTS_IN_FLIGHT_MAX = 1024;

/**
 * Bytes that one connection may have sent and not had answered before it is paused. A single larger
 * request is let through: memory then grows with the bytes that arrive.
 */
export const CONNECTION_REQUEST_BYTES_MAX = 16 * 1024 * 1024;

/** A request that was not answered for so long waits for something that may never come. */
export const PARKED_MS_MIN = 5_000;

/** Encoded answers that wait for a slow reader; beyond it no further request is taken up. */
export const CONNECTION_ANSWER_BYTES_MAX = 1024 * 1024;

/**
 * Configs in one answer. Any name is that of a group, and a few bytes ask for kilobytes: this many take some
 * 50 MB with all their texts.
 */
export const CONFIGS_TOLD_MAX = 200_000;

/** Text of topic configs in one response. That is some 200,000 topics, or fewer with synonyms and documentation. */
export const TOPIC_CONFIG_TEXT_MAX = 256 * 1024 * 1024;

/** A larger request is decoded in turns. This many bytes hold at most a few milliseconds of work. */
export const DECODED_AT_ONCE_BYTES_MAX = 128 * 1024;

/** A response with more array elements is encoded in turns, before it is next in line. */
export const ENCODED_AT_ONCE_ELEMENTS_MAX = 8_192;

/** A fetch that has to look at more partitions of its session does so in turns. */
export const FETCHED_AT_ONCE_PARTITIONS_MAX = 4_096;

/** Answers encoded into one buffer before it is handed to the socket. */
export const FLUSH_BYTES_MAX = 256 * 1024;

/** How long requests of one connection may keep the loop before others get their turn. */
export const TURN_MS_MAX = 8;

/** The clock is asked once in so many requests. */
export const REQUESTS_PER_CLOCK_CHECK = 16;

/** Partitions that return records in one consumer fetch while the response memory is full. */
export const PRESSED_FETCH_PARTITIONS_MAX = 16;

/**
 * What a client may say before there is a place for it, and what all who wait may; who says more is not read
 * from. Its first request has a few hundred bytes.
 */
export const WAITING_BYTES_MAX = 64 * 1024;
export const WAITING_TOTAL_BYTES_MAX = 16 * 1024 * 1024;

/** A wait for a place is told from here on, and not again before the other time has passed. */
export const WAITING_MS_TOLD = 1_000;
export const WAITING_TOLD_MS = 60_000;

/** A reader that took no byte for so long has stopped: slow ones, and full networks, take some. */
export const STALL_MS_MIN = 30_000;

/**
 * How long a begun request may take whatever its size; after that its bytes must have come at least at
 * RECEIVE_BYTES_PER_SECOND_MIN. Without it a byte now and then would keep a connection, and what it holds.
 * As long as an idle connection may stay: a client that is halted for a while in the middle goes on.
 */
export const RECEIVE_GRACE_MS = 600_000;

/** A tenth of a bad mobile line: nobody who means it is slower. */
export const RECEIVE_BYTES_PER_SECOND_MIN = 1024;

/** After the last answer to a peer that must go, how long it may take to close its side. */
export const LINGER_MS_MAX = 2_000;

/** Deadlines are looked at this often: they are coarse. */
export const SWEEP_MS = 500;

/** Bad requests of one kind are told in one line in this time, and counted otherwise. */
export const REFUSALS_TOLD_MS = 10_000;

/** A fetch session idle for so long may be given up for another, as in Kafka. */
export const FETCH_SESSION_IDLE_MS = 120_000;

/** Partitions over all sessions, if state.memory.bytes allows as many. */
export const FETCH_SESSION_PARTITIONS_MAX = 500_000;
export const FETCH_SESSION_PARTITION_BYTES = 256;

/** Partitions of unknown or forbidden topics that one session takes in. Beyond it the client has none. */
export const FETCH_SESSION_STRAYS_MAX = 32;

/**
 * Up to here the records of a partition are read and sent with the answer's head in one write; above, the
 * extra calls of sendfile cost less than the copy (bench/micro/broker_send.bench.ts).
 */
export const SMALL_FETCH_BYTES_MAX = 16 * 1024;

/** Records that one answer reads into memory in all; the rest stays in its files. */
export const FETCH_GATHER_BYTES_MAX = 256 * 1024;

/** How long a stop waits for what is in flight; the whole stop takes less than ten seconds. */
export const STOP_ANSWERS_MS_MAX = 5_000;

assert(SMALL_FETCH_BYTES_MAX < FLUSH_BYTES_MAX, "a small answer fits one flush");

/** Of a health check's answer: more would hide what matters. */
export const PROBLEMS_TOLD_MAX = 100;
