import java.util.Map;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.sink.TransactionNamingStrategy;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.streaming.api.operators.AbstractStreamOperator;
import org.apache.flink.streaming.api.operators.OneInputStreamOperator;
import org.apache.flink.streaming.runtime.streamrecord.StreamRecord;

/**
 * A Flink job copies a topic with the exactly-once KafkaSink. It keeps failing and restarting from its last checkpoint. It fails
 * alternately before a commit, which a new producer must then make, and before a checkpoint, whose transaction must be aborted.
 * Arguments: INCREMENTING or POOLING (how the sink names transactions), then those of java/Copier.java.
 */
public class FlinkCopier {
    public static void main(String[] args) throws Exception {
        String naming = args[0], servers = args[1], input = args[2], output = args[3], group = args[4], id = args[5];
        var env = StreamExecutionEnvironment.createLocalEnvironment(1, Configuration.fromMap(Map.of(
            "execution.checkpointing.interval", "300 ms", "rest.bind-address", "127.0.0.1", "jobmanager.bind-host", "127.0.0.1",
            "restart-strategy.type", "fixed-delay", "restart-strategy.fixed-delay.attempts", "1000", "restart-strategy.fixed-delay.delay", "100 ms")));
        var source = KafkaSource.<String>builder().setBootstrapServers(servers).setTopics(input).setGroupId(group)
            .setProperty("isolation.level", "read_committed").setValueOnlyDeserializer(new SimpleStringSchema()).build();
        var sink = KafkaSink.<String>builder().setBootstrapServers(servers).setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
            .setTransactionalIdPrefix(id).setTransactionNamingStrategy(TransactionNamingStrategy.valueOf(naming))
            .setProperty("transaction.timeout.ms", "900000") // the default of one hour exceeds transaction.max.timeout.ms
            .setRecordSerializer(KafkaRecordSerializationSchema.builder().setTopic(output).setValueSerializationSchema(new SimpleStringSchema()).build())
            .build();
        env.fromSource(source, WatermarkStrategy.noWatermarks(), input).transform("fail", Types.STRING, new Failing()).sinkTo(sink);
        env.execute();
    }

    static class Failing extends AbstractStreamOperator<String> implements OneInputStreamOperator<String, String> {
        private int checkpointsLeft = 3; // only those with records count
        private int records; // since the last checkpoint

        public void processElement(StreamRecord<String> record) throws InterruptedException {
            output.collect(record);
            if (++records > 5 && checkpointsLeft <= 0) {
                fail("before a checkpoint");
            }
        }

        public void prepareSnapshotPreBarrier(long checkpoint) {
            if (records > 0 && --checkpointsLeft == 0 && getRuntimeContext().getTaskInfo().getAttemptNumber() % 2 == 0) {
                // The timer blocks the task right after its snapshot, so the checkpoint completes but the sink cannot commit.
                getProcessingTimeService().registerTimer(0, time -> fail("before a commit"));
            }
            records = 0;
        }

        private void fail(String when) throws InterruptedException {
            Thread.sleep(500); // lets records reach the broker and the checkpoint complete
            throw new IllegalStateException("failed on purpose " + when);
        }
    }
}
