import com.fasterxml.jackson.databind.ObjectMapper;
import io.aiven.kafka.tieredstorage.transform.*;
import java.io.ByteArrayInputStream;
import java.util.*;

/** Prints compressed.json. Needs the core classes of Aiven's plugin (commit 8fb1581) on the class path. */
public class Compress {
    public static void main(String[] args) throws Exception {
        var text = new StringBuilder("x".repeat(1000));
        for (int at = 0; at < 400; at++) text.append(at * at).append(' ');
        byte[] original = text.toString().getBytes();
        var cases = new ArrayList<Object>();
        // Sizes of one byte, of two bytes, and a single frame.
        for (int chunkSize : new int[] {200, 1000, 4 << 20}) {
            var chunks = new BaseTransformChunkEnumeration(new ByteArrayInputStream(original), chunkSize);
            var finisher = TransformFinisher.newBuilder(new CompressionChunkEnumeration(chunks), original.length).build();
            byte[] log = finisher.toInputStream().readAllBytes();
            cases.add(new Case(finisher.chunkIndex(), log));
        }
        System.out.println(new ObjectMapper().writerWithDefaultPrettyPrinter().writeValueAsString(cases));
    }

    public record Case(io.aiven.kafka.tieredstorage.manifest.index.ChunkIndex chunkIndex, byte[] log) {}
}
