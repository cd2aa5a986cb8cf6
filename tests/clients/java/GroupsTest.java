import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Queue;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Function;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.ConsumerGroupDescription;
import org.apache.kafka.clients.admin.ListShareGroupOffsetsSpec;
import org.apache.kafka.clients.admin.NewPartitions;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.CooperativeStickyAssignor;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.consumer.RangeAssignor;
import org.apache.kafka.clients.consumer.SubscriptionPattern;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.GroupState;
import org.apache.kafka.common.GroupType;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.InvalidRegularExpression;
import org.apache.kafka.common.errors.UnreleasedInstanceIdException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * What the Java client can do in consumer groups (KIP-848) and share groups (KIP-932). The first argument is the addresses; a second one
 * selects tests by a part of their name. The tests run at the same time, each with a topic and a group of one name.
 */
public class GroupsTest {
    static final long PATIENCE = 90_000; // ms
    static final long LOCK = 15_000; // ms, the shortest that a broker allows by default
    static final Duration POLL = Duration.ofMillis(200);
    static String server;
    static Admin admin;
    static KafkaProducer<String, String> producer;

    interface Test {
        void run(String name) throws Exception;
    }

    static void equal(Object want, Object got, String what) {
        if (!want.equals(got)) {
            throw new AssertionError(what + ": " + got + ", want " + want);
        }
    }

    static void await(String what, Callable<Boolean> done) throws Exception {
        for (long end = System.currentTimeMillis() + PATIENCE; !done.call(); Thread.sleep(100)) {
            equal(true, System.currentTimeMillis() < end, "in time: " + what);
        }
    }

    static void refused(Class<?> want, KafkaConsumer<String, String> c) throws Exception {
        try (c) {
            await(want.getSimpleName(), () -> c.poll(POLL) == null);
        } catch (RuntimeException e) {
            equal(want, e.getClass(), "exception");
        }
    }

    static Map<String, Object> config(Object... pairs) {
        Map<String, Object> all = new HashMap<>(Map.of("bootstrap.servers", server));
        for (int i = 0; i < pairs.length; i += 2) {
            all.put((String) pairs[i], pairs[i + 1]);
        }
        return all;
    }

    static void create(String topic, int partitions) throws Exception {
        admin.createTopics(List.of(new NewTopic(topic, Optional.of(partitions), Optional.empty()))).all().get();
    }

    static void send(String topic, String... values) throws Exception {
        for (String value : values) {
            producer.send(new ProducerRecord<>(topic, value, value)).get();
        }
    }

    static <T> FutureTask<T> start(Callable<T> work) {
        FutureTask<T> task = new FutureTask<>(work);
        new Thread(task).start();
        return task;
    }

    static KafkaConsumer<String, String> consumer(String group, Object... pairs) {
        Map<String, Object> all = config("group.id", group, "group.protocol", "consumer", "auto.offset.reset", "earliest");
        all.putAll(config(pairs));
        return new KafkaConsumer<>(all, new StringDeserializer(), new StringDeserializer());
    }

    /** A consumer group of six partitions, as its members see it. */
    static class Group {
        final String name;
        final Map<TopicPartition, Worker> owners = new ConcurrentHashMap<>();
        final Queue<Integer> read = new ConcurrentLinkedQueue<>();
        final Queue<String> wrong = new ConcurrentLinkedQueue<>();

        Group(String name) throws Exception {
            this.name = name;
            create(name, 6);
        }

        ConsumerGroupDescription describe() throws Exception {
            return admin.describeConsumerGroups(List.of(name)).all().get().get(name);
        }

        void awaitStable(GroupType type, Worker... members) throws Exception {
            await("a stable group of type " + type, () -> {
                for (Worker w : members) {
                    if (w.task.isDone()) {
                        w.task.get();
                    }
                    if (w.owned().size() != 6 / members.length) {
                        return false;
                    }
                }
                ConsumerGroupDescription d = describe();
                return d.type() == type && d.groupState() == GroupState.STABLE && d.members().size() == members.length;
            });
        }
    }

    /** A member with a thread of its own. It commits automatically, which includes before it gives up a partition. */
    static class Worker implements ConsumerRebalanceListener {
        final Group group;
        final FutureTask<Void> task;
        volatile boolean stop;

        Worker(Group group, Object... pairs) {
            this.group = group;
            task = start(() -> {
                try (KafkaConsumer<String, String> c = consumer(group.name, pairs)) {
                    c.subscribe(List.of(group.name), this);
                    while (!stop) {
                        c.poll(POLL).forEach(r -> group.read.add(Integer.parseInt(r.value())));
                    }
                }
                return null;
            });
        }

        List<Integer> owned() {
            return group.owners.entrySet().stream().filter(e -> e.getValue() == this).map(e -> e.getKey().partition()).sorted().toList();
        }

        void close() throws Exception {
            stop = true;
            task.get();
        }

        public void onPartitionsAssigned(Collection<TopicPartition> all) {
            all.stream().filter(p -> group.owners.put(p, this) != null).forEach(p -> group.wrong.add(p + " has two owners"));
        }

        public void onPartitionsRevoked(Collection<TopicPartition> all) {
            all.forEach(p -> group.owners.remove(p, this));
        }

        public void onPartitionsLost(Collection<TopicPartition> all) {
            group.wrong.add(all + " were lost");
            onPartitionsRevoked(all);
        }
    }

    static void regularExpression(String name) throws Exception {
        create(name + "-1", 1);
        create(name + "-1x", 1); // only a part of the name matches
        try (KafkaConsumer<String, String> c = consumer(name)) {
            Function<Set<TopicPartition>, Callable<Boolean>> has = want -> () -> c.poll(POLL).isEmpty() && c.assignment().equals(want);
            TopicPartition one = new TopicPartition(name + "-1", 0), two = new TopicPartition(name + "-2", 0), added = new TopicPartition(name + "-2", 1);
            c.subscribe(new SubscriptionPattern(name + "-[0-9]"));
            await("the matching topic", has.apply(Set.of(one)));
            create(two.topic(), 1);
            await("a new topic", has.apply(Set.of(one, two)));
            admin.createPartitions(Map.of(two.topic(), NewPartitions.increaseTo(2))).all().get();
            admin.deleteTopics(List.of(one.topic())).all().get();
            await("a new partition, and no deleted topic", has.apply(Set.of(two, added)));
            send(two.topic(), "a");
            await("a record", () -> c.poll(POLL).count() == 1);
        }
        KafkaConsumer<String, String> c = consumer(name);
        c.subscribe(new SubscriptionPattern("("));
        refused(InvalidRegularExpression.class, c);
    }

    static void staticMembers(String name) throws Exception {
        Group g = new Group(name);
        Worker a = new Worker(g, "group.instance.id", "a", "group.remote.assignor", "range"), b = new Worker(g, "group.instance.id", "b", "group.remote.assignor", "range");
        g.awaitStable(GroupType.CONSUMER, a, b);
        ConsumerGroupDescription before = g.describe();
        equal("range", before.partitionAssignor(), "assignor");
        List<Integer> owned = a.owned();
        a.close();
        a = new Worker(g, "group.instance.id", "a", "group.remote.assignor", "range");
        g.awaitStable(GroupType.CONSUMER, a, b);
        equal(owned, a.owned(), "partitions after a restart");
        equal(before.groupEpoch(), g.describe().groupEpoch(), "group epoch after a restart");
        KafkaConsumer<String, String> twin = consumer(name, "group.instance.id", "b");
        twin.subscribe(List.of(name));
        refused(UnreleasedInstanceIdException.class, twin);
        a.close();
        b.close();
        equal(List.of(), List.copyOf(g.wrong), "violations");
    }

    /** Replaces the members of a working classic group one by one, and back. */
    static void migration(String name, Class<?> assignor) throws Exception {
        Group g = new Group(name);
        Object[] classic = {"group.protocol", "classic", "partition.assignment.strategy", assignor.getName(), "heartbeat.interval.ms", 500};
        AtomicBoolean stop = new AtomicBoolean();
        FutureTask<Integer> writer = start(() -> {
            int n = 0;
            for (; !stop.get(); Thread.sleep(20)) {
                send(name, "" + n++);
            }
            return n;
        });
        Worker[] members = {new Worker(g, classic), new Worker(g, classic)};
        g.awaitStable(GroupType.CLASSIC, members);
        for (int step = 0; step < 4; step++) {
            Worker next = step < 2 ? new Worker(g) : new Worker(g, classic);
            g.awaitStable(GroupType.CONSUMER, members[0], members[1], next);
            members[step % 2].close();
            members[step % 2] = next;
            g.awaitStable(step < 3 ? GroupType.CONSUMER : GroupType.CLASSIC, members);
        }
        stop.set(true);
        int written = writer.get();
        await("all records", () -> Set.copyOf(g.read).size() == written);
        for (Worker w : members) {
            w.close();
        }
        equal(List.of(), List.copyOf(g.wrong), "violations");
        equal(written, g.read.size(), "deliveries");
    }

    /** Creates a topic of one partition, and sets up a share group that reads it from its start. */
    static void queue(String name, String... pairs) throws Exception {
        create(name, 1);
        List<AlterConfigOp> all = new ArrayList<>(List.of(new AlterConfigOp(new ConfigEntry("share.auto.offset.reset", "earliest"), AlterConfigOp.OpType.SET)));
        for (int i = 0; i < pairs.length; i += 2) {
            all.add(new AlterConfigOp(new ConfigEntry(pairs[i], pairs[i + 1]), AlterConfigOp.OpType.SET));
        }
        admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, name), all)).all().get();
    }

    static KafkaShareConsumer<String, String> sharer(String name, String mode, Object... pairs) {
        Map<String, Object> all = config(pairs);
        all.putAll(Map.of("group.id", name, "share.acknowledgement.mode", mode));
        KafkaShareConsumer<String, String> c = new KafkaShareConsumer<>(all, new StringDeserializer(), new StringDeserializer());
        c.subscribe(List.of(name));
        return c;
    }

    /** Polls until n records have come, and returns "VALUE/DELIVERY COUNT" of each, sorted. Without a verdict it acknowledges nothing. */
    static List<String> take(KafkaShareConsumer<String, String> c, int n, Function<ConsumerRecord<String, String>, AcknowledgeType> verdict) throws Exception {
        List<String> all = new ArrayList<>();
        await(n + " records", () -> {
            for (ConsumerRecord<String, String> r : c.poll(POLL)) {
                all.add(r.value() + "/" + r.deliveryCount().get());
                if (verdict != null) {
                    c.acknowledge(r, verdict.apply(r));
                }
            }
            return all.size() >= n;
        });
        return all.stream().sorted().toList();
    }

    static void commit(KafkaShareConsumer<String, String> c) {
        equal(List.of(Optional.empty()), List.copyOf(c.commitSync().values()), "errors of the acknowledgement");
    }

    static void awaitStart(String name, long offset) throws Exception {
        await("start offset " + offset + " without lag", () -> {
            var at = admin.listShareGroupOffsets(Map.of(name, new ListShareGroupOffsetsSpec())).partitionsToOffsetInfo(name).get().get(new TopicPartition(name, 0));
            return at != null && at.startOffset() == offset && at.lag().equals(Optional.of(0L));
        });
    }

    static void implicit(String name) throws Exception {
        queue(name);
        try (var c = sharer(name, "implicit")) {
            send(name, "a", "b");
            equal(List.of("a/1", "b/1"), take(c, 2, null), "records");
            send(name, "c");
            equal(List.of("c/1"), take(c, 1, null), "records");
        } // closing releases the records of the last poll
        try (var c = sharer(name, "implicit")) {
            equal(List.of("c/2"), take(c, 1, null), "records of the next member");
            commit(c);
        }
        awaitStart(name, 3);
    }

    static void explicit(String name) throws Exception {
        queue(name, "share.delivery.count.limit", "3");
        send(name, "ACCEPT", "REJECT", "RELEASE");
        try (var c = sharer(name, "explicit")) {
            equal(List.of("ACCEPT/1", "REJECT/1", "RELEASE/1", "RELEASE/2", "RELEASE/3"), take(c, 5, r -> AcknowledgeType.valueOf(r.value())), "deliveries");
            commit(c);
            awaitStart(name, 3);
        }
    }

    static void recordLimit(String name) throws Exception {
        queue(name);
        IntStream.range(0, 20).forEach(n -> producer.send(new ProducerRecord<>(name, "" + n)));
        producer.flush();
        try (var c = sharer(name, "implicit", "share.acquire.mode", "record_limit", "max.poll.records", 3)) {
            List<Integer> sizes = new ArrayList<>();
            await("all records", () -> sizes.add(c.poll(POLL).count()) && sizes.stream().mapToInt(n -> n).sum() == 20);
            equal(3, sizes.stream().mapToInt(n -> n).max().getAsInt(), "largest poll");
            commit(c);
        }
        awaitStart(name, 20);
    }

    static void lockTimeout(String name) throws Exception {
        queue(name, "share.record.lock.duration.ms", "" + LOCK);
        long began = System.currentTimeMillis();
        send(name, "a");
        try (var slow = sharer(name, "explicit")) {
            equal(List.of("a/1"), take(slow, 1, null), "records");
            equal(Optional.of((int) LOCK), slow.acquisitionLockTimeoutMs(), "lock duration");
            try (var other = sharer(name, "implicit")) {
                equal(List.of("a/2"), take(other, 1, null), "records of another member");
                equal(true, System.currentTimeMillis() - began >= LOCK, "the lock has lasted");
                commit(other);
            }
        }
        awaitStart(name, 1);
    }

    static void renew(String name) throws Exception {
        queue(name, "share.record.lock.duration.ms", "" + LOCK);
        send(name, "a");
        try (var slow = sharer(name, "explicit"); var other = sharer(name, "implicit")) {
            for (long end = 0; end == 0 || System.currentTimeMillis() < end; ) {
                equal(List.of("a/1"), take(slow, 1, r -> AcknowledgeType.RENEW), "renewed records");
                commit(slow);
                end = end == 0 ? System.currentTimeMillis() + LOCK + 3_000 : end;
                equal(0, other.poll(Duration.ofSeconds(2)).count(), "records of another member");
            }
            equal(List.of("a/1"), take(slow, 1, r -> AcknowledgeType.ACCEPT), "records");
            commit(slow);
        }
        awaitStart(name, 1);
    }

    static void isolation(String name, String level, List<String> want) throws Exception {
        queue(name, "share.isolation.level", level);
        try (var p = new KafkaProducer<>(config("transactional.id", name), new StringSerializer(), new StringSerializer()); var c = sharer(name, "implicit")) {
            p.initTransactions();
            for (String value : List.of("aborted", "committed")) {
                p.beginTransaction();
                p.send(new ProducerRecord<>(name, value)).get();
                if (value.equals("aborted")) {
                    p.abortTransaction();
                } else {
                    p.commitTransaction();
                }
            }
            p.beginTransaction();
            p.send(new ProducerRecord<>(name, "open")).get();
            equal(want, take(c, want.size(), null), "records");
            equal(0, c.poll(Duration.ofSeconds(2)).count(), "further records");
            p.commitTransaction();
            send(name, "plain");
            List<String> rest = want.contains("open/1") ? List.of("plain/1") : List.of("open/1", "plain/1");
            equal(rest, take(c, rest.size(), null), "records after the commit");
            commit(c);
        }
    }

    public static void main(String[] args) throws Exception {
        server = args[0];
        admin = Admin.create(config());
        producer = new KafkaProducer<>(config(), new StringSerializer(), new StringSerializer());
        Map<String, Test> tests = new TreeMap<>();
        tests.put("regular-expression", GroupsTest::regularExpression);
        tests.put("static-members", GroupsTest::staticMembers);
        tests.put("migration-eager", name -> migration(name, RangeAssignor.class));
        tests.put("migration-cooperative", name -> migration(name, CooperativeStickyAssignor.class));
        tests.put("share-implicit", GroupsTest::implicit);
        tests.put("share-explicit", GroupsTest::explicit);
        tests.put("share-record-limit", GroupsTest::recordLimit);
        tests.put("share-lock-timeout", GroupsTest::lockTimeout);
        tests.put("share-renew", GroupsTest::renew);
        tests.put("share-read-committed", name -> isolation(name, "read_committed", List.of("committed/1")));
        tests.put("share-read-uncommitted", name -> isolation(name, "read_uncommitted", List.of("aborted/1", "committed/1", "open/1")));
        tests.keySet().removeIf(name -> args.length > 1 && !name.contains(args[1]));
        Map<String, FutureTask<Void>> running = new TreeMap<>();
        tests.forEach((name, test) -> running.put(name, start(() -> {
            test.run(name + "-" + UUID.randomUUID().toString().substring(0, 8));
            return null;
        })));
        int code = running.isEmpty() ? 1 : 0;
        for (var test : running.entrySet()) {
            try {
                test.getValue().get();
                System.out.println("ok - " + test.getKey());
            } catch (ExecutionException e) {
                System.out.println("not ok - " + test.getKey());
                e.getCause().printStackTrace(System.out);
                code = 1;
            }
        }
        System.exit(code);
    }
}
