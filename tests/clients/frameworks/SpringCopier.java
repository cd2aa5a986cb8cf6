import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.springframework.kafka.core.DefaultKafkaConsumerFactory;
import org.springframework.kafka.core.DefaultKafkaProducerFactory;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.listener.BatchMessageListener;
import org.springframework.kafka.listener.ConcurrentMessageListenerContainer;
import org.springframework.kafka.listener.ContainerProperties;
import org.springframework.kafka.listener.DefaultAfterRollbackProcessor;
import org.springframework.kafka.transaction.KafkaTransactionManager;
import org.springframework.util.backoff.FixedBackOff;

/**
 * A listener container of Spring Kafka copies a topic with two consumers. The listener throws after it has sent one of ABORTS batches, and
 * the container rolls the transaction back. Arguments: those of java/Copier.java.
 */
public class SpringCopier {
    public static void main(String[] args) {
        String servers = args[0], input = args[1], output = args[2], group = args[3], id = args[4];
        int aborts = Integer.parseInt(args[5]);
        var producers = new DefaultKafkaProducerFactory<>(Map.of("bootstrap.servers", servers), new StringSerializer(), new StringSerializer());
        producers.setTransactionIdPrefix(id + "-");
        var consumers = new DefaultKafkaConsumerFactory<>(Map.of("bootstrap.servers", servers, "group.id", group, "isolation.level", "read_committed",
            "auto.offset.reset", "earliest"), new StringDeserializer(), new StringDeserializer());
        var template = new KafkaTemplate<>(producers);
        var batches = new AtomicInteger();
        var properties = new ContainerProperties(input);
        properties.setKafkaAwareTransactionManager(new KafkaTransactionManager<>(producers));
        properties.setMessageListener((BatchMessageListener<String, String>) records -> {
            records.forEach(r -> template.send(output, r.key(), r.value()));
            if (batches.incrementAndGet() % aborts == 0) {
                template.flush();
                System.err.println("rolling back on purpose");
                throw new IllegalStateException("failed on purpose");
            }
        });
        var container = new ConcurrentMessageListenerContainer<>(consumers, properties);
        container.setAfterRollbackProcessor(new DefaultAfterRollbackProcessor<>(new FixedBackOff(0, FixedBackOff.UNLIMITED_ATTEMPTS)));
        container.setConcurrency(2);
        container.start();
    }
}
