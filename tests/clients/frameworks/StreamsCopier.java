import java.util.Map;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;

/** Kafka Streams copies a topic with exactly_once_v2 in two threads, and crashes once. Arguments: those of java/Copier.java. */
public class StreamsCopier {
    public static void main(String[] args) {
        String servers = args[0], input = args[1], output = args[2], group = args[3];
        System.setProperty("output", output);
        var builder = new StreamsBuilder();
        builder.stream(input).to(output);
        new KafkaStreams(builder.build(), new StreamsConfig(Map.of("bootstrap.servers", servers, "application.id", group,
            "processing.guarantee", "exactly_once_v2", "num.stream.threads", 2, "producer.interceptor.classes", Crash.class.getName(),
            "default.key.serde", Serdes.StringSerde.class, "default.value.serde", Serdes.StringSerde.class,
            "consumer.session.timeout.ms", 6000, "consumer.heartbeat.interval.ms", 1000))).start();
    }
}
