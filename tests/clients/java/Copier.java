import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * The Java client copies the records of one topic to another until it is killed, each batch in a transaction with its offsets.
 * transactions_test.go starts it, and again if it ends. Arguments: ADDRESSES INPUT OUTPUT GROUP TRANSACTIONAL_ID ABORTS, one of so many
 * transactions is aborted. The system property group.protocol chooses the protocol of the group.
 */
public class Copier {
    public static void main(String[] args) {
        String servers = args[0], input = args[1], output = args[2], group = args[3], id = args[4];
        int aborts = Integer.parseInt(args[5]);
        Random random = new Random();
        KafkaProducer<String, String> producer = new KafkaProducer<>(Map.of("bootstrap.servers", servers, "transactional.id", id),
            new StringSerializer(), new StringSerializer());
        Map<String, Object> config = new HashMap<>(Map.of("bootstrap.servers", servers, "group.id", group, "isolation.level", "read_committed",
            "auto.offset.reset", "earliest", "enable.auto.commit", "false"));
        String protocol = System.getProperty("group.protocol");
        config.putAll(protocol != null ? Map.of("group.protocol", protocol) : Map.of("session.timeout.ms", 10_000, "heartbeat.interval.ms", 1_000));
        KafkaConsumer<String, String> consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
        producer.initTransactions(); // ends what an earlier process has left open
        consumer.subscribe(List.of(input));
        for (;;) {
            ConsumerRecords<String, String> records = consumer.poll(Duration.ofMillis(200));
            if (records.isEmpty()) {
                continue;
            }
            producer.beginTransaction();
            Map<TopicPartition, OffsetAndMetadata> ends = new HashMap<>();
            for (ConsumerRecord<String, String> r : records) {
                producer.send(new ProducerRecord<>(output, r.key(), r.value()));
                ends.put(new TopicPartition(r.topic(), r.partition()), new OffsetAndMetadata(r.offset() + 1));
            }
            if (random.nextInt(aborts) == 0) {
                producer.flush(); // otherwise the client discards the records, and the broker has nothing to abort
                producer.abortTransaction();
                for (TopicPartition p : records.partitions()) {
                    consumer.seek(p, records.records(p).get(0).offset());
                }
                continue;
            }
            producer.sendOffsetsToTransaction(ends, consumer.groupMetadata());
            producer.commitTransaction();
        }
    }
}
