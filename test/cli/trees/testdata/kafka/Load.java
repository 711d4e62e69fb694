import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Prints the messages that a broker acknowledges, or those that it has. Arguments: ADDRESS produce|consume. */
public class Load {
    public static void main(String[] args) throws Exception {
        Map<String, Object> config = Map.of("bootstrap.servers", args[0]);
        if (args[1].equals("produce")) {
            var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
            for (int id = 0; ; id++) {
                String message = "id " + id + ";";
                try {
                    producer.send(new ProducerRecord<>("t", message)).get();
                    System.out.println(message);
                } catch (java.util.concurrent.ExecutionException e) {
                    System.out.println(e);
                }
                Thread.sleep(10);
            }
        }
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            var partition = new TopicPartition("t", 0);
            consumer.assign(List.of(partition));
            consumer.seekToBeginning(List.of(partition));
            long end = consumer.endOffsets(List.of(partition)).get(partition);
            while (consumer.position(partition) < end) {
                consumer.poll(Duration.ofSeconds(1)).forEach(r -> System.out.println(r.value()));
            }
            System.out.println("the end");
        }
    }
}
