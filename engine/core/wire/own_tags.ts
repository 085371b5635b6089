/** Tagged fields from this number on are Millrace's own. Apache Kafka numbers its tags from 0. */
export const OWN_TAGS_FROM = 10_000;

/** Marks a message that a broker sends without a request, on a connection that has subscribed to such messages. */
export const PUSH_CORRELATION_ID = -1;
