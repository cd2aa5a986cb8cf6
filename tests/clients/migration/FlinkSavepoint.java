import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.core.execution.SavepointFormatType;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/**
 * A Flink job copies a topic exactly once, and stops with a savepoint when its input ends. The next job starts from that savepoint. It commits no
 * offsets, so only the savepoint has its positions. A sink with another SINK_UID starts without the saved transactions.
 * Arguments: ADDRESSES INPUT OUTPUT TRANSACTIONAL_ID_PREFIX DIRECTORY SINK_UID.
 */
public class FlinkSavepoint {
    public static void main(String[] args) throws Exception {
        String servers = args[0], input = args[1], output = args[2], prefix = args[3], directory = args[4], sinkUid = args[5];
        Path latest = Path.of(directory, "latest");
        Map<String, String> config = new HashMap<>(Map.of("execution.checkpointing.interval", "500 ms", "restart-strategy.type", "none",
            "execution.checkpointing.min-pause", "1 s", "rest.bind-address", "127.0.0.1", "jobmanager.bind-host", "127.0.0.1"));
        if (Files.exists(latest)) {
            config.put("execution.state-recovery.path", Files.readString(latest));
            config.put("execution.state-recovery.ignore-unclaimed-state", "true");
        }
        var env = StreamExecutionEnvironment.createLocalEnvironment(1, Configuration.fromMap(config));
        var source = KafkaSource.<String>builder().setBootstrapServers(servers).setTopics(input).setProperty("commit.offsets.on.checkpoint", "false")
            .setProperty("isolation.level", "read_committed").setValueOnlyDeserializer(new SimpleStringSchema()).build();
        var sink = KafkaSink.<String>builder().setBootstrapServers(servers).setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
            .setTransactionalIdPrefix(prefix).setProperty("transaction.timeout.ms", "900000")
            .setRecordSerializer(KafkaRecordSerializationSchema.builder().setTopic(output).setValueSerializationSchema(new SimpleStringSchema()).build())
            .build();
        env.fromSource(source, WatermarkStrategy.noWatermarks(), input).uid("source").sinkTo(sink).uid(sinkUid);
        var job = env.executeAsync();
        var ended = job.getJobExecutionResult().exceptionally(error -> {
            error.printStackTrace();
            System.exit(1);
            return null;
        });
        System.in.readAllBytes();
        Files.writeString(latest, job.stopWithSavepoint(false, "file://" + directory, SavepointFormatType.CANONICAL).get());
        ended.get();
        System.exit(0);
    }
}
