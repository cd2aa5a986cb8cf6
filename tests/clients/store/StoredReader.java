import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * The Java client reads committed records until its input ends, and fails instead of resetting a position. store_readers_test.go describes
 * the arguments, ADDRESSES TOPIC HOW VALUE..., and the events.
 */
public class StoredReader {
    public static void main(String[] args) {
        Member.watchInput();
        Map<TopicPartition, Long> values = new HashMap<>();
        for (int i = 3; i < args.length; i++) {
            values.put(new TopicPartition(args[1], i - 3), Long.parseLong(args[i]));
        }
        try (var consumer = new KafkaConsumer<>(Map.of("bootstrap.servers", args[0], "auto.offset.reset", "none", "isolation.level", "read_committed"),
                new StringDeserializer(), new StringDeserializer())) {
            consumer.assign(values.keySet());
            consumer.endOffsets(values.keySet()); // it is connected when it reports
            Member.tell("assigned", 0);
            switch (args[2]) {
                case "beginning" -> consumer.seekToBeginning(values.keySet());
                case "offset" -> values.forEach(consumer::seek);
                default -> consumer.offsetsForTimes(values, Duration.ofMinutes(5)).forEach((p, found) -> consumer.seek(p, found.offset()));
            }
            while (!Member.stop) {
                consumer.poll(Member.POLL).forEach(r -> Member.tell("delivered", r.value()));
            }
        }
    }
}
