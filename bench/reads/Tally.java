package reads;

import java.util.concurrent.atomic.AtomicLong;

/** Counts records. The sum of their IDs shows a wrong record that took the place of a right one. */
class Tally {
  private final AtomicLong records = new AtomicLong();
  private final AtomicLong idSum = new AtomicLong();

  void add(long count, long ids) {
    idSum.addAndGet(ids);
    records.addAndGet(count);
  }

  long records() {
    return records.get();
  }

  String json() {
    return "{\"records\":" + records + ",\"idSum\":" + idSum + "}";
  }
}
