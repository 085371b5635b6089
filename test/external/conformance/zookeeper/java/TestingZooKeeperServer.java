package org.apache.curator.test;

import java.io.Closeable;
import java.io.IOException;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/** Comes before Curator's class of this name on the class path, so TestingServer and TestingCluster start Millrace. */
public class TestingZooKeeperServer implements Closeable {
  private static final Set<Process> RUNNING = ConcurrentHashMap.newKeySet();
  private static final long START_NS_MAX = 60_000_000_000L;

  static {
    Runtime.getRuntime().addShutdownHook(new Thread(() -> RUNNING.forEach(Process::destroyForcibly)));
  }

  private final List<InstanceSpec> specs;
  private final InstanceSpec spec;
  private final int port;
  private Process process;

  public TestingZooKeeperServer(QuorumConfigBuilder builder) {
    this(builder, 0);
  }

  public TestingZooKeeperServer(QuorumConfigBuilder builder, int index) {
    specs = builder.getInstanceSpecs();
    spec = specs.get(index);
    port = spec.getPort() > 0 ? spec.getPort() : InstanceSpec.getRandomPort();
  }

  public Collection<InstanceSpec> getInstanceSpecs() {
    return specs;
  }

  public InstanceSpec getInstanceSpec() {
    return spec;
  }

  public int getLocalPort() {
    return port;
  }

  public synchronized void start() throws Exception {
    if (process != null) return;
    Path dir = Files.createDirectories(spec.getDataDirectory().toPath());
    boolean isNew = !hasStarted(spec);
    List<String> lines = new ArrayList<>(List.of("dataDir=" + dir, "clientPort=" + port));
    if (spec.getTickTime() > 0) lines.add("tickTime=" + spec.getTickTime());
    if (specs.size() > 1) {
      Files.writeString(dir.resolve("myid"), String.valueOf(spec.getServerId()));
      for (InstanceSpec each : specs) {
        lines.add("server.%d=127.0.0.1:%d:%d".formatted(each.getServerId(), each.getQuorumPort(), each.getElectionPort()));
      }
    }
    List<String> command = new ArrayList<>(List.of(System.getenv("ZOOKEEPER_SERVER")));
    System.getProperties().forEach((key, value) -> command.add("-D" + key + "=" + value));
    command.add(Files.write(dir.resolve("zoo.cfg"), lines).toString());
    process = new ProcessBuilder(command).redirectError(ProcessBuilder.Redirect.INHERIT).start();
    RUNNING.add(process);
    for (long begun = System.nanoTime(); !isListening(); Thread.sleep(10)) {
      if (!process.isAlive() || System.nanoTime() - begun > START_NS_MAX) throw new IOException("the server did not start");
    }
    if (isNew && specs.size() > 1 && specs.stream().allMatch(TestingZooKeeperServer::hasStarted)) awaitVoters();
  }

  private static boolean hasStarted(InstanceSpec spec) {
    return Files.exists(spec.getDataDirectory().toPath().resolve("zoo.cfg"));
  }

  /** Tests kill a server right after the start. Unlike Apache's, a new server votes only once it has copied the tree. */
  private void awaitVoters() throws Exception {
    for (long begun = System.nanoTime(); !specs.stream().allMatch(each -> isVoter(each.getPort())); Thread.sleep(10)) {
      if (System.nanoTime() - begun > START_NS_MAX) throw new IOException("not all servers have become voters");
    }
  }

  private static boolean isVoter(int port) {
    try (Socket socket = new Socket("127.0.0.1", port)) {
      socket.setSoTimeout(5_000);
      socket.getOutputStream().write("srvr".getBytes());
      String status = new String(socket.getInputStream().readAllBytes());
      return status.contains("Mode: leader") || status.contains("Mode: follower");
    } catch (IOException failed) {
      return false;
    }
  }

  private boolean isListening() {
    try (Socket socket = new Socket("127.0.0.1", port)) {
      return true;
    } catch (IOException refused) {
      return false;
    }
  }

  public synchronized void kill() {
    if (process == null) return;
    RUNNING.remove(process.destroyForcibly().onExit().join());
    process = null;
  }

  public void stop() {
    kill();
  }

  public void restart() throws Exception {
    kill();
    start();
  }

  @Override
  public void close() throws IOException {
    kill();
    if (spec.deleteDataDirectoryOnClose() && spec.getDataDirectory().exists()) {
      DirectoryUtils.deleteRecursively(spec.getDataDirectory().getCanonicalFile());
    }
  }
}
