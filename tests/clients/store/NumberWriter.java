import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Future;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * A Java producer with its defaults writes numbers. It reports each acknowledgement in the format of Member, and waits until its input ends.
 * Arguments: ADDRESSES TOPIC FIRST END.
 */
public class NumberWriter {
    public static void main(String[] args) throws Exception {
        int first = Integer.parseInt(args[2]), end = Integer.parseInt(args[3]);
        try (var producer = new KafkaProducer<>(Map.of("bootstrap.servers", args[0]), new StringSerializer(), new StringSerializer())) {
            List<Future<RecordMetadata>> sent = new ArrayList<>();
            for (int n = first; n < end; n++) {
                sent.add(producer.send(new ProducerRecord<>(args[1], "" + n, "" + n)));
            }
            for (int n = first; n < end; n++) {
                sent.get(n - first).get();
                Member.tell("confirmed", n);
            }
        }
        System.in.readAllBytes();
    }
}
