import java.io.*;
import java.lang.reflect.InvocationTargetException;
import java.nio.file.*;
import java.util.*;
import org.apache.kafka.common.utils.internals.Exit;

/** Runs many of Kafka's tools in one JVM. A line in: class, input and arguments. A line out: exit code and output. */
public class RunTools {
    static Integer code;

    public static void main(String[] files) throws Exception {
        // The logger binds to the real standard output here, so its lines stay out of the results.
        org.slf4j.LoggerFactory.getLogger(RunTools.class).warn("starting");
        Exit.setExitProcedure((status, message) -> {
            if (code == null) code = status;
            System.setOut(new PrintStream(OutputStream.nullOutputStream()));
            throw new Error("exit");
        });
        Exit.setShutdownHookAdder((name, hook) -> {});
        List<String> results = new ArrayList<>();
        for (String line : Files.readAllLines(Path.of(files[0]))) {
            String[] fields = Arrays.stream(line.split(" ", -1))
                .map(field -> new String(Base64.getDecoder().decode(field))).toArray(String[]::new);
            ByteArrayOutputStream out = new ByteArrayOutputStream();
            PrintStream stream = new PrintStream(out, true);
            System.setOut(stream);
            scala.Console$.MODULE$.setOutDirect(stream);
            System.setIn(new ByteArrayInputStream(fields[1].getBytes()));
            code = null;
            try {
                var main = Class.forName(fields[0]).getMethod("main", String[].class);
                main.invoke(null, (Object) Arrays.copyOfRange(fields, 2, fields.length));
            } catch (InvocationTargetException error) {
                if (code == null) code = 1;
            }
            results.add((code == null ? 0 : code) + " " + Base64.getEncoder().encodeToString(out.toByteArray()));
        }
        Files.write(Path.of(files[1]), results);
        Runtime.getRuntime().halt(0);
    }
}
