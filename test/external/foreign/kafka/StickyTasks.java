import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import org.apache.kafka.coordinator.group.api.streams.assignor.GroupAssignment;
import org.apache.kafka.coordinator.group.api.streams.assignor.TopologyDescriber;
import org.apache.kafka.coordinator.group.streams.assignor.AssignmentConfigsImpl;
import org.apache.kafka.coordinator.group.streams.assignor.GroupSpecImpl;
import org.apache.kafka.coordinator.group.streams.assignor.MemberMetadataAndStateImpl;
import org.apache.kafka.coordinator.group.streams.assignor.StickyTaskAssignor;

/**
 * The assignor of Kafka's streams groups. A line in, a line out:
 *
 *   REPLICAS|TASKS,TASKS...|MEMBER=ACTIVE/STANDBY;MEMBER=...  ->  MEMBER=ACTIVE/STANDBY;MEMBER=...
 *
 * A member is PROCESS.THREAD, tasks are "0_3 1_2"; each subtopology keeps state.
 */
public final class StickyTasks {
  private record Subtopologies(List<Integer> counts) implements TopologyDescriber {
    @Override
    public List<String> subtopologies() {
      List<String> ids = new ArrayList<>();
      for (int at = 0; at < counts.size(); at++) ids.add(String.valueOf(at));
      return ids;
    }

    @Override
    public int maxNumInputPartitions(String id) {
      return counts.get(Integer.parseInt(id));
    }

    @Override
    public boolean isStateful(String id) {
      return true;
    }
  }

  public static void main(String[] args) throws Exception {
    BufferedReader lines = new BufferedReader(new InputStreamReader(System.in));
    StringBuilder answers = new StringBuilder();
    for (String line = lines.readLine(); line != null; line = lines.readLine()) {
      String[] fields = line.split("\\|");
      List<Integer> counts = new ArrayList<>();
      for (String count : fields[1].split(",")) counts.add(Integer.valueOf(count));
      Map<String, MemberMetadataAndStateImpl> members = new TreeMap<>();
      for (String member : fields[2].split(";")) {
        String id = member.substring(0, member.indexOf('='));
        String[] tasks = member.substring(member.indexOf('=') + 1).split("/", -1);
        members.put(id, new MemberMetadataAndStateImpl(Optional.empty(), Optional.empty(), id.substring(0, id.indexOf('.')),
            Map.of(), tasks(tasks[0]), tasks(tasks[1]), Map.of(), Map.of(), Map.of()));
      }
      var configs = new AssignmentConfigsImpl(Integer.parseInt(fields[0]), List.of());
      GroupAssignment assigned = new StickyTaskAssignor().assign(new GroupSpecImpl(members, configs), new Subtopologies(counts));
      List<String> told = new ArrayList<>();
      for (String id : members.keySet()) {
        var one = assigned.members().get(id);
        told.add(id + "=" + text(one.activeTasks()) + "/" + text(one.standbyTasks()));
      }
      answers.append(String.join(";", told)).append('\n');
    }
    System.out.print(answers);
  }

  private static Map<String, Set<Integer>> tasks(String text) {
    Map<String, Set<Integer>> tasks = new TreeMap<>();
    for (String task : text.split(" ")) {
      if (task.isEmpty()) continue;
      String[] parts = task.split("_");
      tasks.computeIfAbsent(parts[0], id -> new TreeSet<>()).add(Integer.valueOf(parts[1]));
    }
    return tasks;
  }

  private static String text(Map<String, Set<Integer>> tasks) {
    List<String> all = new ArrayList<>();
    new TreeMap<>(tasks).forEach((id, partitions) -> new TreeSet<>(partitions).forEach(one -> all.add(id + "_" + one)));
    return String.join(" ", all);
  }
}
