package apps;

import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.function.Predicate;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.RetriableException;
import org.apache.kafka.common.serialization.*;

/** Produces with acks=all, consumes in a group, and creates topics. Argument: the addresses of all brokers. */
public class KafkaDriver extends Driver {
    private static final String TOPIC = "messages";
    private static final int PARTITIONS = 3;
    private static final int PATIENCE = 600_000;

    private final String servers;
    private final int brokers;
    private final Admin admin;
    private final Set<String> topics = ConcurrentHashMap.newKeySet();
    private final Set<Integer> consumed = new HashSet<>();
    private KafkaProducer<Integer, Integer> producer;
    private KafkaConsumer<Integer, Integer> consumer;
    private Thread consuming;

    public static void main(String[] args) throws Exception {
        new KafkaDriver(args[0]).serve();
    }

    KafkaDriver(String servers) {
        this.servers = servers;
        brokers = servers.split(",").length;
        admin = Admin.create(Map.of("bootstrap.servers", servers, "default.api.timeout.ms", PATIENCE, "request.timeout.ms", PATIENCE));
    }

    @Override
    void prepare() throws Exception {
        create(new NewTopic(TOPIC, PARTITIONS, (short) brokers).configs(Map.of("min.insync.replicas", "" + (brokers / 2 + 1))));
        producer = new KafkaProducer<>(
                Map.of("bootstrap.servers", servers, "acks", "all", "delivery.timeout.ms", PATIENCE, "max.block.ms", PATIENCE),
                new IntegerSerializer(), new IntegerSerializer());
        consumer = subscribe("live");
        consuming = repeat(100, () -> poll(consumer, consumed));
        // Messages alone do not reach ZooKeeper. Each change of a setting does.
        var topic = new ConfigResource(ConfigResource.Type.TOPIC, TOPIC);
        repeat(300, () -> {
            var set = new AlterConfigOp(new ConfigEntry("retention.ms", "" + System.currentTimeMillis()), AlterConfigOp.OpType.SET);
            try {
                admin.incrementalAlterConfigs(Map.of(topic, List.of(set))).all().get();
            } catch (ExecutionException e) {
                System.err.println("a setting was not changed, as is normal while a broker stops: " + e);
            }
        });
    }

    private KafkaConsumer<Integer, Integer> subscribe(String group) {
        var c = new KafkaConsumer<>(
                Map.of("bootstrap.servers", servers, "group.id", group, "auto.offset.reset", "earliest", "default.api.timeout.ms", PATIENCE),
                new IntegerDeserializer(), new IntegerDeserializer());
        c.subscribe(List.of(TOPIC));
        return c;
    }

    private static void poll(KafkaConsumer<Integer, Integer> c, Set<Integer> found) {
        c.poll(Duration.ofMillis(200)).forEach(record -> found.add(record.value()));
    }

    private static Set<Integer> drain(KafkaConsumer<Integer, Integer> c, Set<Integer> found) {
        do {
            poll(c, found);
        } while (c.assignment().size() < PARTITIONS
                || c.endOffsets(c.assignment()).entrySet().stream().anyMatch(end -> c.position(end.getKey()) < end.getValue()));
        return found;
    }

    @Override
    void request(int number) throws Exception {
        producer.send(new ProducerRecord<>(TOPIC, number % PARTITIONS, number, number)).get();
    }

    @Override
    void change(String name) throws Exception {
        create(new NewTopic(name, 2, (short) Math.min(brokers, 2)));
    }

    @Override
    void verify(int count) throws Exception {
        consuming.join();
        requireAll("the consumer", drain(consumer, consumed), count);
        requireAll("the topic", drain(subscribe("late"), new HashSet<>()), count);
        await(this::whole);
    }

    private void create(NewTopic topic) throws Exception {
        admin.createTopics(List.of(topic)).all().get();
        topics.add(topic.name());
        await(() -> all(Set.of(topic.name()), p -> p.leader() != null));
    }

    /** Reports whether a broker knows the topics, and a condition holds for all their partitions. */
    private boolean all(Set<String> names, Predicate<TopicPartitionInfo> condition) throws Exception {
        try {
            return admin.describeTopics(names).all().get().values().stream().flatMap(t -> t.partitions().stream()).allMatch(condition);
        } catch (ExecutionException e) {
            if (e.getCause() instanceof RetriableException) {
                return false;
            }
            throw e;
        }
    }

    private boolean whole() throws Exception {
        return admin.describeCluster().nodes().get().size() == brokers && all(topics, p -> p.isr().size() == p.replicas().size());
    }

    private void reassign(List<Integer> replicas) throws Exception {
        var plan = new HashMap<TopicPartition, Optional<NewPartitionReassignment>>();
        for (int p = 0; p < PARTITIONS; p++) {
            plan.put(new TopicPartition(TOPIC, p), Optional.of(new NewPartitionReassignment(replicas)));
        }
        admin.alterPartitionReassignments(plan).all().get();
        await(() -> all(Set.of(TOPIC), p -> p.replicas().stream().map(Node::id).toList().equals(replicas)) && whole());
    }

    private int controller() throws Exception {
        return admin.describeCluster().controller().get().id();
    }

    @Override
    String command(String[] words) throws Exception {
        switch (words[0]) {
            case "controller" -> {
                return "" + controller();
            }
            case "cluster" -> {
                return admin.describeCluster().clusterId().get();
            }
            case "whole" -> await(this::whole);
            case "create" -> create(new NewTopic(words[1], Integer.parseInt(words[2]), (short) 1));
            case "delete" -> {
                topics.remove(words[1]);
                admin.deleteTopics(List.of(words[1])).all().get();
            }
            case "reassign" -> { // empties one broker and fills it again; the controller then leads partitions
                int id = controller();
                reassign(List.of(id, (id + 1) % 3));
                reassign(List.of(id, (id + 2) % 3, (id + 1) % 3));
            }
            default -> throw new IllegalArgumentException("unknown command " + words[0]);
        }
        return "done";
    }
}
