package jvm;

import java.util.Arrays;

public class Latencies {
  private int[] micros = new int[1 << 16];
  private int count;

  public synchronized void addSince(long nanos) {
    if (count == micros.length) micros = Arrays.copyOf(micros, 2 * count);
    micros[count++] = (int) ((System.nanoTime() - nanos) / 1000);
  }

  public synchronized int count() {
    return count;
  }

  /** Each field begins with a comma. Empty without samples. */
  public synchronized String jsonFields(String name) {
    if (count == 0) return "";
    Arrays.sort(micros, 0, count);
    return ",\"" + name + "P50Ms\":" + micros[count / 2] / 1e3
        + ",\"" + name + "P99Ms\":" + micros[(int) (count * 0.99)] / 1e3;
  }
}
