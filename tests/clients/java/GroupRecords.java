import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteBufferDeserializer;
import org.apache.kafka.coordinator.group.GroupCoordinatorRecordSerde;

/** Decodes all of __consumer_offsets as Kafka's coordinator does, and prints the keys. The argument is the addresses. */
public class GroupRecords {
    public static void main(String[] args) {
        var serde = new GroupCoordinatorRecordSerde();
        try (KafkaConsumer<ByteBuffer, ByteBuffer> c = new KafkaConsumer<>(Map.of("bootstrap.servers", args[0]), new ByteBufferDeserializer(), new ByteBufferDeserializer())) {
            List<TopicPartition> all = c.partitionsFor("__consumer_offsets").stream().map(p -> new TopicPartition(p.topic(), p.partition())).toList();
            c.assign(all);
            c.seekToBeginning(all);
            Map<TopicPartition, Long> ends = c.endOffsets(all);
            while (all.stream().anyMatch(p -> c.position(p) < ends.get(p))) {
                c.poll(Duration.ofMillis(200)).forEach(r -> System.out.println(serde.deserialize(r.key(), r.value()).key()));
            }
        }
    }
}
