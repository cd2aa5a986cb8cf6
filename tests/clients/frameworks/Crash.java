import java.util.Map;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.kafka.clients.producer.ProducerInterceptor;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;

/**
 * Crash halts the process in an open transaction when partition 0 of the output reaches OFFSET. The next process starts beyond that offset
 * and keeps running. The system property "output" names the topic.
 */
public class Crash implements ProducerInterceptor<Object, Object> {
    private static final long OFFSET = 40;
    private static final AtomicBoolean startedBelow = new AtomicBoolean();

    public void onAcknowledgement(RecordMetadata record, Exception error) {
        if (error != null || record.partition() != 0 || !record.topic().equals(System.getProperty("output"))) {
            return;
        }
        if (record.offset() < OFFSET) {
            startedBelow.set(true);
        } else if (startedBelow.get()) {
            System.err.println("crashed on purpose");
            Runtime.getRuntime().halt(1);
        }
    }

    public ProducerRecord<Object, Object> onSend(ProducerRecord<Object, Object> record) { return record; }
    public void configure(Map<String, ?> settings) { }
    public void close() { }
}
