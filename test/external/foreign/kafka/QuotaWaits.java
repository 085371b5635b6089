import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.common.metrics.MetricConfig;
import org.apache.kafka.common.metrics.Quota;
import org.apache.kafka.common.metrics.stats.Rate;
import org.apache.kafka.common.metrics.stats.TokenBucket;

/** How long Apache Kafka's quotas make a client wait: lines in the form of quota_waits.check.ts, one answer for each. */
public class QuotaWaits {
  public static void main(String[] args) throws Exception {
    BufferedReader lines = new BufferedReader(new InputStreamReader(System.in));
    StringBuilder answers = new StringBuilder();
    MetricConfig config = null;
    Rate rate = null;
    TokenBucket bucket = null;
    for (String line = lines.readLine(); line != null && !line.isEmpty(); line = lines.readLine()) {
      String[] field = line.split(" ");
      if (field[0].equals("new")) {
        config = new MetricConfig().samples(Integer.parseInt(field[1])).timeWindow(Long.parseLong(field[2]), TimeUnit.MILLISECONDS)
          .quota(new Quota(Double.parseDouble(field[3]), true));
        rate = new Rate();
        bucket = new TokenBucket();
        continue;
      }
      double value = Double.parseDouble(field[0]);
      long now = Long.parseLong(field[1]);
      double bound = config.quota().bound();
      rate.record(config, value, now);
      double measured = rate.measure(config, now);
      long wait = measured <= bound ? 0 : Math.round((measured - bound) / bound * rate.windowSize(config, now));
      bucket.record(config, value, now);
      double tokens = bucket.measure(config, now);
      answers.append(wait).append(' ').append(tokens >= 0 ? 0 : Math.round(-tokens / bound * 1000)).append('\n');
    }
    System.out.print(answers);
  }
}
