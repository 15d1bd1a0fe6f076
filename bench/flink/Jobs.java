// SPDX-License-Identifier: Apache-2.0

import com.sun.management.OperatingSystemMXBean;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.shaded.jackson2.com.fasterxml.jackson.databind.JsonNode;
import org.apache.flink.shaded.jackson2.com.fasterxml.jackson.databind.ObjectMapper;
import org.apache.flink.table.api.EnvironmentSettings;
import org.apache.flink.table.api.TableEnvironment;
import org.apache.flink.table.api.TableResult;
import org.apache.flink.table.functions.ScalarFunction;

/**
 * Runs Flink SQL scripts one after another and prints the wall and CPU seconds of each, from the submission
 * of its job to the end. The arguments are the checkpoint directory and the scripts. The property
 * {@code parallelism} must be set. Linux only.
 */
public final class Jobs {
  private Jobs() {}

  public static void main(String[] args) {
    int status = 0;
    for (int i = 1; i < args.length; i++) {
      try {
        String seconds = run(Path.of(args[0]), Path.of(args[i]));
        System.out.println(seconds);
        System.err.printf("%s: %s%n", args[i], seconds);
      } catch (Exception e) {
        System.err.println(args[i] + " failed");
        e.printStackTrace();
        status = 1;
      }
    }
    System.exit(status);
  }

  private static String run(Path checkpoints, Path script) throws Exception {
    Configuration settings =
        Configuration.fromMap(
            Map.of(
                "parallelism.default", System.getProperty("parallelism"),
                "execution.checkpointing.interval", "1s",
                "execution.checkpointing.dir", checkpoints.toUri().toString(),
                "state.backend.type", "hashmap",
                "pipeline.object-reuse", "true",
                "restart-strategy.type", "none",
                "table.local-time-zone", "UTC"));
    TableEnvironment tables =
        TableEnvironment.create(
            EnvironmentSettings.newInstance().inStreamingMode().withConfiguration(settings).build());
    String sql =
        Files.readString(script)
            .replace("'format' = 'json'", "'format' = 'json', 'json.timestamp-format.standard' = 'ISO-8601'");
    TableResult job = null;
    for (String statement : sql.split(";\\s*\n")) {
      job = tables.executeSql(statement);
    }
    double start = cpuSeconds();
    long began = System.nanoTime();
    job.await();
    return (System.nanoTime() - began) / 1e9 + " " + (cpuSeconds() - start);
  }

  /** Returns the CPU time of this process without that of the JIT compiler's threads. */
  private static double cpuSeconds() throws IOException {
    long nanos = ManagementFactory.getPlatformMXBean(OperatingSystemMXBean.class).getProcessCpuTime();
    long compilerTicks = 0;
    try (DirectoryStream<Path> threads = Files.newDirectoryStream(Path.of("/proc/self/task"))) {
      for (Path thread : threads) {
        String stat;
        try {
          stat = Files.readString(thread.resolve("stat"));
        } catch (IOException e) {
          continue; // The thread has ended, which compiler threads never do.
        }
        if (stat.contains(" CompilerThre")) {
          String[] fields = stat.substring(stat.lastIndexOf(')') + 2).split(" ");
          compilerTicks += Long.parseLong(fields[11]) + Long.parseLong(fields[12]); // utime, stime
        }
      }
    }
    return nanos / 1e9 - compilerTicks / 100.0;
  }

  /** Looks up an id in an NDJSON file of ids and labels, which it loads on first use. */
  public static final class Label extends ScalarFunction {
    private static final long serialVersionUID = 1;
    private transient Map<Long, String> labels;

    public String eval(String path, Long id) throws IOException {
      if (labels == null) {
        labels = new HashMap<>();
        ObjectMapper json = new ObjectMapper();
        for (String line : Files.readAllLines(Path.of(path))) {
          JsonNode entry = json.readTree(line);
          labels.put(entry.get("id").asLong(), entry.get("label").asText());
        }
      }
      return labels.get(id);
    }
  }
}
