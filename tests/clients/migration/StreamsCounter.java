import java.util.HashMap;
import java.util.Map;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.processor.StateRestoreListener;

/**
 * Kafka Streams counts numbers by their remainder, exactly once and through a repartition topic, until its input ends. For each number it writes a
 * record with the key "REMAINDER:COUNT" and the number as its value. It reports how many records it has restored, in the format of Member.
 * Arguments: ADDRESSES INPUT OUTPUT APPLICATION_ID STATE_DIRECTORY GROUP_PROTOCOL [POLL_MS].
 */
public class StreamsCounter {
    static final int REMAINDERS = 12;

    public static void main(String[] args) throws Exception {
        Map<String, Object> config = new HashMap<>(Map.of("bootstrap.servers", args[0], "application.id", args[3], "state.dir", args[4],
            "group.protocol", args[5], "processing.guarantee", "exactly_once_v2", "commit.interval.ms", 300, "repartition.purge.interval.ms", 300,
            "statestore.cache.max.bytes", 0, "default.key.serde", Serdes.StringSerde.class, "default.value.serde", Serdes.StringSerde.class));
        if (args.length > 6) {
            config.put("poll.ms", args[6]);
        }
        var builder = new StreamsBuilder();
        builder.<String, String>stream(args[1])
            .groupBy((key, number) -> "" + Integer.parseInt(number) % REMAINDERS, Grouped.as("remainders"))
            .aggregate(() -> "0 none", (remainder, number, last) -> Integer.parseInt(last.split(" ")[0]) + 1 + " " + number)
            .toStream().map((remainder, last) -> KeyValue.pair(remainder + ":" + last.split(" ")[0], last.split(" ")[1]))
            .to(args[2]);
        try (var streams = new KafkaStreams(builder.build(), new StreamsConfig(config))) {
            streams.setStateListener((state, before) -> {
                if (state == KafkaStreams.State.ERROR) {
                    Runtime.getRuntime().halt(1);
                }
            });
            streams.setGlobalStateRestoreListener(new StateRestoreListener() {
                public void onRestoreStart(TopicPartition p, String store, long from, long to) { }
                public void onBatchRestored(TopicPartition p, String store, long end, long n) { Member.tell("restored", n); }
                public void onRestoreEnd(TopicPartition p, String store, long n) { }
            });
            streams.start();
            System.in.readAllBytes();
        }
    }
}
