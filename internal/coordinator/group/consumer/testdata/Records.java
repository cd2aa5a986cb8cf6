// Prints records.txt with the classes of Kafka 4.3: java -cp 'KAFKA/libs/*' Records.java > records.txt

import java.nio.ByteBuffer;
import java.util.HexFormat;
import java.util.List;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.MessageUtil;
import org.apache.kafka.coordinator.group.generated.*;

public class Records {
    static String hex(short prefix, ApiMessage message) {
        ByteBuffer b = MessageUtil.toByteBufferAccessor(message, (short) 0).buffer();
        return "%04x".formatted(prefix) + HexFormat.of().formatHex(b.array(), 0, b.limit());
    }

    static void print(String name, ApiMessage key, ApiMessage value) {
        System.out.println(name + " " + hex(key.apiKey(), key) + " " + hex((short) 0, value));
    }

    static ConsumerGroupCurrentMemberAssignmentValue.TopicPartitions held(Uuid topic, List<Integer> partitions, List<Integer> epochs) {
        return new ConsumerGroupCurrentMemberAssignmentValue.TopicPartitions().setTopicId(topic).setPartitions(partitions)
            .setAssignmentEpochs(epochs);
    }

    public static void main(String[] args) {
        Uuid a = new Uuid(1L << 56, 0), b = new Uuid(2L << 56, 0);
        var epoch = new ConsumerGroupMetadataKey().setGroupId("g");
        print("epoch", epoch, new ConsumerGroupMetadataValue().setEpoch(7).setMetadataHash(-2));
        print("epoch-without-hash", epoch, new ConsumerGroupMetadataValue().setEpoch(7));
        print("assignment-epoch", new ConsumerGroupTargetAssignmentMetadataKey().setGroupId("g"),
            new ConsumerGroupTargetAssignmentMetadataValue().setAssignmentEpoch(6).setAssignmentTimestamp(1800000000000L));
        var member = new ConsumerGroupMemberMetadataKey().setGroupId("g").setMemberId("m");
        print("member", member, new ConsumerGroupMemberMetadataValue().setInstanceId("i").setRackId("r").setClientId("c")
            .setClientHost("/127.0.0.1").setSubscribedTopicNames(List.of("a", "b")).setSubscribedTopicRegex("x.*")
            .setRebalanceTimeoutMs(300000).setServerAssignor("range"));
        print("classic-member", member, new ConsumerGroupMemberMetadataValue().setInstanceId(null).setRackId(null).setServerAssignor(null)
            .setSubscribedTopicRegex("").setRebalanceTimeoutMs(1000)
            .setClassicMemberMetadata(new ConsumerGroupMemberMetadataValue.ClassicMemberMetadata().setSessionTimeoutMs(45000)
                .setSupportedProtocols(List.of(
                    new ConsumerGroupMemberMetadataValue.ClassicProtocol().setName("range").setMetadata(new byte[] {1, 2})))));
        print("target", new ConsumerGroupTargetAssignmentMemberKey().setGroupId("g").setMemberId("m"),
            new ConsumerGroupTargetAssignmentMemberValue().setTopicPartitions(List.of(
                new ConsumerGroupTargetAssignmentMemberValue.TopicPartition().setTopicId(a).setPartitions(List.of(0, 2)),
                new ConsumerGroupTargetAssignmentMemberValue.TopicPartition().setTopicId(b).setPartitions(List.of(1)))));
        var current = new ConsumerGroupCurrentMemberAssignmentKey().setGroupId("g").setMemberId("m");
        print("current", current, new ConsumerGroupCurrentMemberAssignmentValue().setMemberEpoch(5).setPreviousMemberEpoch(4).setState((byte) 1)
            .setAssignedPartitions(List.of(held(a, List.of(0, 2), List.of(3, 5)), held(b, List.of(1), List.of(4))))
            .setPartitionsPendingRevocation(List.of(held(b, List.of(0), List.of(2)))));
        print("current-without-epochs", current, new ConsumerGroupCurrentMemberAssignmentValue().setMemberEpoch(5).setPreviousMemberEpoch(4)
            .setAssignedPartitions(List.of(held(a, List.of(1), null))));
        print("regex", new ConsumerGroupRegularExpressionKey().setGroupId("g").setRegularExpression("x.*"),
            new ConsumerGroupRegularExpressionValue().setTopics(List.of("x1", "x2")).setVersion(9).setTimestamp(1800000000000L));
    }
}
