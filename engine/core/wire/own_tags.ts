/** Tagged fields from this number on are Millrace's own. Apache Kafka numbers its tags from 0. */
export const OWN_TAGS_FROM = 10_000;
