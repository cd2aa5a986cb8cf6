import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.stream.Collectors;
import org.apache.kafka.connect.cli.ConnectDistributed;
import org.apache.kafka.connect.runtime.Herder;
import org.apache.kafka.connect.runtime.rest.entities.ConnectorInfo;
import org.apache.kafka.connect.util.FutureCallback;

/**
 * A Kafka Connect worker copies a topic to a file with a sink connector, and the file to another topic with an exactly-once source connector, until
 * its input ends. Only the first worker creates the connectors; a later one must find them in Connect's topics.
 * Arguments: ADDRESSES INPUT OUTPUT GROUP DIRECTORY.
 */
public class ConnectFiles {
    public static void main(String[] args) throws Exception {
        String servers = args[0], input = args[1], output = args[2], group = args[3];
        Path file = Path.of(args[4], "lines");
        var worker = new ConnectDistributed().startConnect(settings("""
            bootstrap.servers=%1$s
            group.id=%2$s
            exactly.once.source.support=enabled
            listeners=http://127.0.0.1:0
            key.converter=org.apache.kafka.connect.storage.StringConverter
            value.converter=org.apache.kafka.connect.storage.StringConverter
            config.storage.topic=%2$s-configs
            config.storage.replication.factor=-1
            offset.storage.topic=%2$s-offsets
            offset.storage.partitions=3
            offset.storage.replication.factor=-1
            status.storage.topic=%2$s-status
            status.storage.partitions=1
            status.storage.replication.factor=-1
            plugin.discovery=service_load
            consumer.isolation.level=read_committed
            """.formatted(servers, group)));
        if (!Files.exists(file)) {
            Files.createFile(file);
            create(worker.herder(), Map.of("name", group + "-sink", "connector.class", "FileStreamSink", "topics", input, "file", file.toString()));
            create(worker.herder(), Map.of("name", group + "-source", "connector.class", "FileStreamSource", "topic", output, "file", file.toString()));
        }
        System.in.readAllBytes();
        System.exit(0); // the worker stops in order, as on SIGTERM
    }

    static void create(Herder herder, Map<String, String> connector) throws Exception {
        var created = new FutureCallback<Herder.Created<ConnectorInfo>>();
        herder.putConnectorConfig(connector.get("name"), connector, false, created);
        created.get();
    }

    static Map<String, String> settings(String text) {
        return text.lines().map(line -> line.split("=", 2)).collect(Collectors.toMap(pair -> pair[0], pair -> pair[1]));
    }
}
