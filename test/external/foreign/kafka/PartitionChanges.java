import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import org.apache.kafka.common.DirectoryId;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.metadata.PartitionChangeRecord;
import org.apache.kafka.controller.PartitionChangeBuilder;
import org.apache.kafka.metadata.LeaderRecoveryState;
import org.apache.kafka.metadata.PartitionRegistration;
import org.apache.kafka.server.common.MetadataVersion;

/** What Apache Kafka's controller makes of a change: a case a line, its fields in the order of partition_changes.check.ts. */
public class PartitionChanges {
  static List<Integer> ids(String field) {
    return field.isEmpty() ? List.of() : Arrays.stream(field.split(",")).map(Integer::valueOf).toList();
  }

  static int[] array(String field) {
    return ids(field).stream().mapToInt(Integer::intValue).toArray();
  }

  static String text(int[] ids) {
    return Arrays.stream(ids).mapToObj(String::valueOf).collect(Collectors.joining(","));
  }

  public static void main(String[] args) throws Exception {
    BufferedReader lines = new BufferedReader(new InputStreamReader(System.in));
    StringBuilder answers = new StringBuilder();
    for (String line = lines.readLine(); line != null && !line.isEmpty(); line = lines.readLine()) {
      String[] field = line.split("\\|", -1);
      int[] replicas = array(field[0]);
      PartitionRegistration before = new PartitionRegistration.Builder()
        .setReplicas(replicas)
        .setDirectories(DirectoryId.unassignedArray(replicas.length))
        .setIsr(array(field[1]))
        .setRemovingReplicas(array(field[2]))
        .setAddingReplicas(array(field[3]))
        .setLeader(Integer.valueOf(field[4]))
        .setLeaderRecoveryState(LeaderRecoveryState.of(Byte.parseByte(field[5])))
        .setLeaderEpoch(Integer.valueOf(field[6]))
        .setPartitionEpoch(Integer.valueOf(field[7]))
        .setElr(array(field[8]))
        .setLastKnownElr(array(field[9]))
        .build();
      Set<Integer> alive = Set.copyOf(ids(field[10]));
      PartitionChangeBuilder change = new PartitionChangeBuilder(before, Uuid.ONE_UUID, 0, alive::contains,
        MetadataVersion.latestProduction(), Integer.parseInt(field[11]), field[12].equals("true"))
        .setElection(PartitionChangeBuilder.Election.valueOf(field[13].toUpperCase()))
        .setDefaultDirProvider(id -> DirectoryId.UNASSIGNED);
      if (!field[14].equals("-")) change.setTargetIsr(ids(field[14]));
      if (!field[15].isEmpty()) change.setUncleanShutdownReplicas(ids(field[15]));
      if (!field[16].equals("-")) change.setTargetLeaderRecoveryState(LeaderRecoveryState.of(Byte.parseByte(field[16])));
      PartitionRegistration after = change.build()
        .map(record -> before.merge((PartitionChangeRecord) record.message())).orElse(before);
      answers.append(String.join("|", text(after.replicas), text(after.isr), text(after.removingReplicas),
        text(after.addingReplicas), "" + after.leader, "" + after.leaderRecoveryState.value(), "" + after.leaderEpoch,
        "" + after.partitionEpoch, text(after.elr), text(after.lastKnownElr))).append('\n');
    }
    System.out.print(answers);
  }
}
