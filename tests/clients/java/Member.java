import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * The Java client as a member of a consumer group or share group, until its input ends. members_test.go starts it and reads its events.
 * Arguments: ADDRESSES KIND GROUP TOPIC. It catches nothing: the loss of a node must not reach the application as an exception.
 */
public class Member {
    static final int RELEASE_EVERY = 7;
    static final Duration POLL = Duration.ofMillis(200);
    static volatile boolean stop;

    static void tell(String what, Object number) {
        System.out.println(ChronoUnit.MICROS.between(Instant.EPOCH, Instant.now()) + " " + what + " " + number);
    }

    static class Listener implements ConsumerRebalanceListener {
        public void onPartitionsAssigned(Collection<TopicPartition> all) {
            all.forEach(p -> tell("assigned", p.partition()));
        }

        public void onPartitionsRevoked(Collection<TopicPartition> all) {
            all.forEach(p -> tell("revoked", p.partition()));
        }

        public void onPartitionsLost(Collection<TopicPartition> all) {
            all.forEach(p -> tell("lost", p.partition()));
        }
    }

    static void consume(String servers, String protocol, String group, String topic) {
        try (var consumer = new KafkaConsumer<>(Map.of("bootstrap.servers", servers, "group.id", group, "group.protocol", protocol,
                "auto.offset.reset", "earliest", "enable.auto.commit", "false"), new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic), new Listener());
            while (!stop) {
                ConsumerRecords<String, String> records = consumer.poll(POLL);
                records.forEach(r -> tell("delivered", r.value()));
                if (!records.isEmpty()) {
                    consumer.commitSync(records.nextOffsets());
                }
            }
        }
    }

    static void share(String servers, String group, String topic) {
        try (var consumer = new KafkaShareConsumer<>(Map.of("bootstrap.servers", servers, "group.id", group, "share.acknowledgement.mode", "explicit"),
                new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic));
            while (!stop) {
                List<ConsumerRecord<String, String>> accepting = new ArrayList<>();
                for (ConsumerRecord<String, String> r : consumer.poll(POLL)) {
                    tell("delivered", r.value());
                    if (Integer.parseInt(r.value()) % RELEASE_EVERY == 0 && r.deliveryCount().get() == 1) {
                        consumer.acknowledge(r, AcknowledgeType.RELEASE);
                        continue;
                    }
                    tell("processed", r.value());
                    consumer.acknowledge(r);
                    accepting.add(r);
                }
                consumer.commitSync().forEach((p, error) -> {
                    if (error.isEmpty()) {
                        accepting.stream().filter(r -> r.partition() == p.partition()).forEach(r -> tell("confirmed", r.value()));
                    }
                });
            }
        }
    }

    /** Sets stop when the input ends. */
    static void watchInput() {
        Thread input = new Thread(() -> {
            try {
                System.in.readAllBytes();
            } catch (IOException e) {
                e.printStackTrace();
            }
            stop = true;
        });
        input.setDaemon(true);
        input.start();
    }

    public static void main(String[] args) {
        watchInput();
        if (args[1].equals("share")) {
            share(args[0], args[2], args[3]);
        } else {
            consume(args[0], args[1], args[2], args[3]);
        }
    }
}
