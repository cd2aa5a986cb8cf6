import java.util.Map;
import java.util.stream.Collectors;
import org.apache.kafka.connect.cli.ConnectDistributed;

/**
 * A Kafka Connect worker with exactly-once source support copies a topic with MirrorMaker's source connector in two tasks, and crashes
 * once. Arguments: those of java/Copier.java.
 */
public class ConnectCopier {
    public static void main(String[] args) {
        String servers = args[0], input = args[1], output = args[2], group = args[3];
        System.setProperty("output", output);
        var worker = new ConnectDistributed().startConnect(settings("""
            bootstrap.servers=%1$s
            group.id=%2$s
            exactly.once.source.support=enabled
            listeners=http://127.0.0.1:0
            key.converter=org.apache.kafka.connect.converters.ByteArrayConverter
            value.converter=org.apache.kafka.connect.converters.ByteArrayConverter
            config.storage.topic=%2$s-configs
            offset.storage.topic=%2$s-offsets
            offset.storage.partitions=3
            status.storage.topic=%2$s-status
            status.storage.partitions=1
            scheduled.rebalance.max.delay.ms=0
            session.timeout.ms=6000
            heartbeat.interval.ms=1000
            plugin.discovery=service_load
            producer.interceptor.classes=%3$s
            """.formatted(servers, group, Crash.class.getName())));
        // After the crash this fails, because the connector already exists.
        worker.herder().putConnectorConfig("copy", settings("""
            name=copy
            connector.class=org.apache.kafka.connect.mirror.MirrorSourceConnector
            exactly.once.support=required
            tasks.max=2
            topics=%2$s
            source.cluster.alias=source
            source.cluster.bootstrap.servers=%1$s
            target.cluster.bootstrap.servers=%1$s
            source.consumer.isolation.level=read_committed
            replication.factor=3
            sync.topic.acls.enabled=false
            emit.offset-syncs.enabled=false
            transforms=route
            transforms.route.type=org.apache.kafka.connect.transforms.RegexRouter
            transforms.route.regex=.*
            transforms.route.replacement=%3$s
            """.formatted(servers, input, output)), false, (error, created) -> System.err.println(error == null ? "connector created" : error));
        worker.awaitStop();
    }

    static Map<String, String> settings(String text) {
        return text.lines().map(line -> line.split("=", 2)).collect(Collectors.toMap(pair -> pair[0], pair -> pair[1]));
    }
}
