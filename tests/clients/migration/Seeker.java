import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * The Java client reads without a group, from positions that it is given, until its input ends. It reports records as Member does.
 * Arguments: ADDRESSES TOPIC PARTITION:OFFSET:LEADER_EPOCH...
 */
public class Seeker {
    public static void main(String[] args) {
        Member.watchInput();
        Map<TopicPartition, OffsetAndMetadata> positions = new HashMap<>();
        for (int i = 2; i < args.length; i++) {
            String[] at = args[i].split(":");
            positions.put(new TopicPartition(args[1], Integer.parseInt(at[0])),
                new OffsetAndMetadata(Long.parseLong(at[1]), Optional.of(Integer.parseInt(at[2])), ""));
        }
        try (var consumer = new KafkaConsumer<>(Map.of("bootstrap.servers", args[0], "auto.offset.reset", "earliest"),
                new StringDeserializer(), new StringDeserializer())) {
            consumer.assign(positions.keySet());
            positions.forEach(consumer::seek);
            consumer.endOffsets(positions.keySet()); // it is connected when it reports
            positions.keySet().forEach(p -> Member.tell("assigned", p.partition()));
            while (!Member.stop) {
                consumer.poll(Member.POLL).forEach(r -> Member.tell("delivered", r.value()));
            }
        }
    }
}
