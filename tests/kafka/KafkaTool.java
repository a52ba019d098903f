// tests/kafka/KafkaTool.java: topics and records of a real Kafka, for scripts/kafka and the end-to-end tests.
// Why: the artifact that has a broker lacks Kafka's command-line tools, and a JVM for each command takes a second.
// So `serve` reads commands as lines of JSON ({"id", "args", "records"}) and answers each when it is done; they run
// beside each other. With --tidy it deletes the topics that it made when its input ends.
// Invariants: (1) no command waits for ever: a broker that is gone is an error. (2) An option that a command does
// not know is an error, and nothing was done.
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.Collection;
import java.util.HashMap;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.NewPartitions;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.RecordsToDelete;
import org.apache.kafka.clients.admin.ScramCredentialInfo;
import org.apache.kafka.clients.admin.ScramMechanism;
import org.apache.kafka.clients.admin.TopicDescription;
import org.apache.kafka.clients.admin.UserScramCredentialUpsertion;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.acl.AccessControlEntry;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclOperation;
import org.apache.kafka.common.acl.AclPermissionType;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.errors.UnknownTopicOrPartitionException;
import org.apache.kafka.common.header.Header;
import org.apache.kafka.common.resource.PatternType;
import org.apache.kafka.common.resource.ResourcePattern;
import org.apache.kafka.common.resource.ResourceType;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

public final class KafkaTool {
    private static final int REQUEST_MS = 20_000;
    private static final int ATTEMPT_MS = REQUEST_MS / 4; // A frozen broker must leave time to ask another.
    private static final ObjectMapper JSON = new ObjectMapper();

    // ---- arguments ----

    /** Words and options; done() complains about those that nobody asked for. */
    private static final class Args {
        private static final Set<String> FLAGS =
                Set.of("json", "tombstone", "base64", "follow", "uncommitted", "tidy");
        private final List<String> words = new ArrayList<>();
        private final Map<String, List<String>> options = new LinkedHashMap<>();

        Args(List<String> args) {
            for (Iterator<String> it = args.iterator(); it.hasNext();) {
                String arg = it.next();
                if (!arg.startsWith("--")) {
                    words.add(arg);
                    continue;
                }
                String name = arg.substring(2);
                if (!FLAGS.contains(name) && !it.hasNext()) throw new IllegalArgumentException(arg + " needs a value");
                options.computeIfAbsent(name, k -> new ArrayList<>())
                        .add(FLAGS.contains(name) ? "true" : it.next());
            }
        }

        String word(String what) {
            if (words.isEmpty()) throw new IllegalArgumentException(what + " is missing; see scripts/kafka --help");
            return words.remove(0);
        }

        List<String> all(String name) {
            return Optional.ofNullable(options.remove(name)).orElse(List.of());
        }

        String text(String name, String otherwise) {
            List<String> values = all(name);
            return values.isEmpty() ? otherwise : values.get(values.size() - 1);
        }

        long number(String name, long otherwise) {
            String value = text(name, null);
            try {
                return value == null ? otherwise : Long.parseLong(value);
            } catch (NumberFormatException e) {
                throw new IllegalArgumentException("--" + name + " " + value + " is no whole number");
            }
        }

        boolean has(String name) {
            return options.containsKey(name);
        }

        boolean flag(String name) {
            return !all(name).isEmpty();
        }

        Map<String, String> pairs(String name) {
            Map<String, String> pairs = new LinkedHashMap<>();
            for (String pair : all(name)) {
                int eq = pair.indexOf('=');
                if (eq < 1) throw new IllegalArgumentException("--" + name + " " + pair + ": write NAME=VALUE");
                pairs.put(pair.substring(0, eq), pair.substring(eq + 1));
            }
            return pairs;
        }

        void done() {
            if (!words.isEmpty()) throw new IllegalArgumentException("\"" + words.get(0) + "\" is too much");
            for (String name : options.keySet())
                throw new IllegalArgumentException("--" + name + " is no option of this; see scripts/kafka --help");
        }
    }

    /** One command, from wherever it came. */
    private static final class Call {
        Args args;
        Stream<Map<String, Object>> records; // to be produced; null: lines of the standard input
        Consumer<Object> out; // takes each record that was read
    }

    // ---- topics ----

    private final Map<String, Object> client = new HashMap<>();
    private final Set<String> created = ConcurrentHashMap.newKeySet();
    private Admin admin;

    private KafkaTool(String bootstrap) {
        client.put("bootstrap.servers", bootstrap);
    }

    private synchronized Admin admin() {
        if (admin == null) {
            Map<String, Object> config = new HashMap<>(client);
            config.put("default.api.timeout.ms", REQUEST_MS);
            config.put("request.timeout.ms", ATTEMPT_MS);
            // The client notices that an attempt is late only when its thread wakes, as it does for new metadata.
            config.put("metadata.max.age.ms", 1000);
            admin = Admin.create(config);
        }
        return admin;
    }

    private Object topic(Args args) throws Exception {
        String verb = args.word("what to do with the topic");
        if (verb.equals("list")) {
            args.done();
            return admin().listTopics().names().get().stream().sorted().collect(Collectors.toList());
        }
        String name = args.word("the topic's name");
        long partitions = args.number("partitions", verb.equals("grow") ? 0 : 1);
        switch (verb) {
            case "create":
                return create(name, (int) partitions, args);
            case "delete":
                args.done();
                admin().deleteTopics(List.of(name)).all().get();
                created.remove(name);
                return Map.of();
            case "describe":
                args.done();
                return describe(name);
            case "grow":
                args.done();
                admin().createPartitions(Map.of(name, NewPartitions.increaseTo((int) partitions))).all().get();
                return Map.of();
            case "truncate":
                return truncate(name, args);
            case "config":
                return config(name, args);
            case "allow":
                return allow(name, args);
            default:
                throw new IllegalArgumentException("\"topic " + verb + "\" is unknown; see scripts/kafka --help");
        }
    }

    /** Returns when each partition has a leader. A busy broker may still describe an older topic of that name. */
    private Object create(String name, int partitions, Args args) throws Exception {
        long replicas = args.number("replicas", 0); // 0: what the brokers have as default
        NewTopic topic = new NewTopic(name, Optional.of(partitions),
                replicas == 0 ? Optional.empty() : Optional.of((short) replicas));
        topic.configs(args.pairs("config"));
        args.done();
        Uuid id = admin().createTopics(List.of(topic)).topicId(name).get();
        created.add(name);
        for (long end = System.nanoTime() + REQUEST_MS * 1_000_000L; System.nanoTime() < end;) {
            try {
                TopicDescription is = descriptionOf(name);
                boolean led = is.partitions().stream().allMatch(p -> p.leader() != null && !p.leader().isEmpty());
                if (led && is.topicId().equals(id)) return Map.of("id", id.toString());
            } catch (UnknownTopicOrPartitionException e) {
                // The broker that was asked has not heard of it yet.
            }
            LockSupport.parkNanos(5_000_000);
        }
        throw new IllegalStateException("topic " + name + " was created and has no leader");
    }

    private TopicDescription descriptionOf(String name) throws Exception {
        try {
            return admin().describeTopics(List.of(name)).allTopicNames().get().get(name);
        } catch (ExecutionException e) {
            if (e.getCause() instanceof UnknownTopicOrPartitionException u) throw u;
            throw e;
        }
    }

    /** An error that names the remedy, instead of a client that waits for the topic. */
    private List<TopicPartition> partitionsOf(String name) throws Exception {
        try {
            return descriptionOf(name).partitions().stream()
                    .map(p -> new TopicPartition(name, p.partition())).collect(Collectors.toList());
        } catch (UnknownTopicOrPartitionException e) {
            throw new IllegalStateException("there is no topic " + name + "; scripts/kafka topic create " + name);
        }
    }

    private Object describe(String name) throws Exception {
        List<TopicPartition> parts = partitionsOf(name);
        TopicDescription topic = descriptionOf(name);
        Map<TopicPartition, Long> from;
        Map<TopicPartition, Long> end;
        try (KafkaConsumer<byte[], byte[]> consumer = consumer(Map.of())) {
            from = consumer.beginningOffsets(parts);
            end = consumer.endOffsets(parts);
        }
        List<Object> partitions = topic.partitions().stream().map(p -> {
            TopicPartition at = new TopicPartition(name, p.partition());
            Map<String, Object> row = new LinkedHashMap<>();
            row.put("partition", p.partition());
            row.put("leader", p.leader() == null ? -1 : p.leader().id());
            row.put("replicas", p.replicas().stream().map(Node::id).collect(Collectors.toList()));
            row.put("in_sync", p.isr().stream().map(Node::id).collect(Collectors.toList()));
            row.put("from", from.get(at));
            row.put("end", end.get(at));
            return row;
        }).collect(Collectors.toList());
        Map<String, Object> all = new LinkedHashMap<>();
        all.put("topic", name);
        all.put("id", topic.topicId().toString());
        all.put("partitions", partitions);
        return all;
    }

    private Object truncate(String name, Args args) throws Exception {
        long only = args.number("partition", -1);
        long before = args.number("before", -1); // -1: all that is there
        args.done();
        Map<TopicPartition, RecordsToDelete> what = partitionsOf(name).stream()
                .filter(p -> only < 0 || p.partition() == only)
                .collect(Collectors.toMap(p -> p, p -> RecordsToDelete.beforeOffset(before)));
        if (what.isEmpty()) throw new IllegalArgumentException("topic " + name + " has no partition " + only);
        admin().deleteRecords(what).all().get();
        return Map.of();
    }

    private Object config(String name, Args args) throws Exception {
        Collection<AlterConfigOp> changes = args.pairs("config").entrySet().stream()
                .map(c -> new AlterConfigOp(new ConfigEntry(c.getKey(), c.getValue()), AlterConfigOp.OpType.SET))
                .collect(Collectors.toList());
        args.done();
        if (changes.isEmpty()) throw new IllegalArgumentException("say what to change: --config NAME=VALUE");
        ConfigResource topic = new ConfigResource(ConfigResource.Type.TOPIC, name);
        admin().incrementalAlterConfigs(Map.of(topic, changes)).all().get();
        return Map.of();
    }

    private Object allow(String name, Args args) throws Exception {
        String user = args.text("user", "dunlin");
        String operations = args.text("to", "read,describe");
        args.done();
        ResourcePattern topic = new ResourcePattern(ResourceType.TOPIC, name, PatternType.LITERAL);
        admin().createAcls(Arrays.stream(operations.split(",")).map(operation -> {
            AclOperation known = AclOperation.fromString(operation.toUpperCase(Locale.ROOT));
            if (known.isUnknown()) throw new IllegalArgumentException("--to " + operation + ": try read,describe");
            return new AclBinding(topic,
                    new AccessControlEntry("User:" + user, "*", known, AclPermissionType.ALLOW));
        }).collect(Collectors.toList())).all().get();
        return Map.of();
    }

    private Object user(Args args) throws Exception {
        String name = args.word("the user's name");
        String password = args.word("the password");
        args.done();
        for (ScramMechanism m : List.of(ScramMechanism.SCRAM_SHA_256, ScramMechanism.SCRAM_SHA_512))
            admin().alterUserScramCredentials(List.of(
                    new UserScramCredentialUpsertion(name, new ScramCredentialInfo(m, 4096), password))).all().get();
        return Map.of();
    }

    // ---- records: {partition, offset, time, key, value, headers}, bytes as text, null or {"base64"} ----

    private static byte[] bytes(Object o) {
        if (o == null) return null;
        if (o instanceof Map<?, ?> m) return Base64.getDecoder().decode((String) m.get("base64"));
        return o.toString().getBytes(StandardCharsets.UTF_8);
    }

    private static Object text(byte[] b) {
        if (b == null) return null;
        try {
            return StandardCharsets.UTF_8.newDecoder().decode(ByteBuffer.wrap(b)).toString();
        } catch (CharacterCodingException e) {
            return Map.of("base64", Base64.getEncoder().encodeToString(b));
        }
    }

    /** KEY<TAB>VALUE, or VALUE alone; with @tombstone the line is the key. */
    private static Map<String, Object> recordOf(String line, boolean tombstone, boolean base64) {
        int tab = tombstone ? line.length() : line.indexOf('\t');
        Map<String, Object> r = new HashMap<>();
        if (tab >= 0) r.put("key", line.substring(0, tab));
        if (!tombstone) r.put("value", line.substring(tab + 1));
        if (base64) r.replaceAll((k, v) -> Map.of("base64", v));
        return r;
    }

    // ---- producing ----

    /** What became of the records; the first error ends it. */
    private static final class Outcome {
        final AtomicLong sent = new AtomicLong();
        final AtomicReference<Exception> failure = new AtomicReference<>();

        void took(Exception e) {
            if (e == null) sent.incrementAndGet();
            else failure.compareAndSet(null, e);
        }
    }

    private Object produce(Call call) throws Exception {
        Args args = call.args;
        String topic = args.word("the topic");
        long count = args.number("count", -1);
        String transaction = args.text("transaction", "");
        if (!Set.of("", "commit", "abort", "hang").contains(transaction))
            throw new IllegalArgumentException("--transaction " + transaction + ": write commit, abort or hang");
        Map<String, Object> config = new HashMap<>(client);
        config.put("linger.ms", count < 0 || args.has("rate") ? 0 : 20); // at full speed, full batches
        config.put("batch.size", 128 << 10);
        config.put("buffer.memory", 64L << 20);
        config.put("max.block.ms", 60_000); // so long may a broker be away
        // A broker that has just become the leader may refuse a new producer's first batch and take its second.
        // Then it never takes the first (KAFKA-15591).
        config.put("max.in.flight.requests.per.connection", 1);
        String id = args.text("transaction-id", "kafka-tool-" + System.nanoTime());
        if (!transaction.isEmpty()) config.put("transactional.id", id);
        config.putAll(args.pairs("set"));

        Outcome outcome = new Outcome();
        Producing work = count < 0 ? lines(topic, call, outcome) : generator(topic, count, args, outcome);
        args.done();
        partitionsOf(topic);
        long begun = System.nanoTime();
        KafkaProducer<byte[], byte[]> producer =
                new KafkaProducer<>(config, new ByteArraySerializer(), new ByteArraySerializer());
        Object offsets;
        try {
            if (!transaction.isEmpty()) {
                producer.initTransactions();
                producer.beginTransaction();
            }
            offsets = work.run(producer);
            producer.flush();
            if (outcome.failure.get() != null) throw outcome.failure.get();
            if (transaction.equals("commit")) producer.commitTransaction();
            if (transaction.equals("abort")) producer.abortTransaction();
        } finally {
            boolean hang = transaction.equals("hang"); // with time to close, it would abort the transaction
            producer.close(hang ? Duration.ZERO : Duration.ofMillis(REQUEST_MS));
        }
        Map<String, Object> result = new LinkedHashMap<>();
        result.put("sent", outcome.sent.get());
        result.put("seconds", (System.nanoTime() - begun) / 1_000_000 / 1000.0);
        if (offsets != null) result.put("offsets", offsets);
        return result;
    }

    private interface Producing {
        /** Returns [partition, offset] of each record, or null if nobody wants them. */
        Object run(KafkaProducer<byte[], byte[]> producer) throws Exception;
    }

    private static Producing lines(String topic, Call call, Outcome outcome) {
        Args args = call.args;
        long partition = args.number("partition", -1);
        long age = args.number("age", 0);
        Map<String, String> headers = args.pairs("header");
        boolean tombstone = args.flag("tombstone");
        boolean base64 = args.flag("base64");
        return producer -> {
            boolean wanted = call.records != null;
            Stream<Map<String, Object>> records = wanted ? call.records
                    : new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8)).lines()
                            .map(line -> recordOf(line, tombstone, base64));
            List<long[]> offsets = new ArrayList<>();
            for (Iterator<Map<String, Object>> it = records.iterator(); it.hasNext();) {
                Map<String, Object> r = it.next();
                Object part = r.getOrDefault("partition", partition < 0 ? null : partition);
                Object time = r.getOrDefault("time", age == 0 ? null : System.currentTimeMillis() - age * 1000);
                ProducerRecord<byte[], byte[]> out = new ProducerRecord<>(topic,
                        part == null ? null : ((Number) part).intValue(),
                        time == null ? null : ((Number) time).longValue(), bytes(r.get("key")), bytes(r.get("value")));
                headers.forEach((name, value) -> out.headers().add(name, bytes(value)));
                if (r.get("headers") instanceof Map<?, ?> own)
                    own.forEach((name, value) -> out.headers().add((String) name, bytes(value)));
                long[] at = new long[2];
                if (wanted) offsets.add(at);
                producer.send(out, (meta, e) -> {
                    outcome.took(e);
                    if (e != null) return;
                    at[0] = meta.partition();
                    at[1] = meta.offset();
                });
                if (outcome.failure.get() != null) break;
            }
            return wanted ? offsets : null;
        };
    }

    /** Record I has the key k(I mod keys), and in its value the how-many-eth of its key it is, from 1. */
    private static Producing generator(String topic, long count, Args args, Outcome outcome) {
        int keys = (int) args.number("keys", 1);
        int size = (int) args.number("size", 100);
        long from = args.number("from", 0);
        long rate = args.number("rate", 0);
        if (keys < 1) throw new IllegalArgumentException("--keys: at least 1");
        return producer -> {
            byte[][] names = new byte[keys][];
            for (int k = 0; k < keys; k++) names[k] = bytes("k" + k);
            byte[] padding = new byte[Math.max(size, 100)];
            Arrays.fill(padding, (byte) '.');
            long begun = System.nanoTime();
            for (long i = from; i < from + count && outcome.failure.get() == null; i++) {
                if (rate > 0) waitUntil(begun + (i - from) * 1_000_000_000L / rate);
                int key = (int) (i % keys);
                producer.send(new ProducerRecord<>(topic, names[key], valueOf(key, i / keys + 1, size, padding)),
                        (meta, e) -> outcome.took(e));
            }
            return null;
        };
    }

    private static void waitUntil(long nanos) {
        for (long left; (left = nanos - System.nanoTime()) > 0;) LockSupport.parkNanos(left);
    }

    /** {"key":"k7","n":3,"us":...,"pad":"..."}: @size bytes, or more if the rest needs them; us is the time. */
    private static byte[] valueOf(int key, long n, int size, byte[] padding) {
        Instant now = Instant.now();
        byte[] head = ("{\"key\":\"k" + key + "\",\"n\":" + n + ",\"us\":"
                + (now.getEpochSecond() * 1_000_000 + now.getNano() / 1000) + ",\"pad\":\"")
                .getBytes(StandardCharsets.ISO_8859_1);
        int length = Math.max(size, head.length + 2);
        byte[] value = Arrays.copyOf(head, length);
        System.arraycopy(padding, 0, value, head.length, length - head.length - 2);
        value[length - 2] = '"';
        value[length - 1] = '}';
        return value;
    }

    // ---- consuming ----

    private KafkaConsumer<byte[], byte[]> consumer(Map<String, String> more) {
        Map<String, Object> config = new HashMap<>(client);
        config.put("enable.auto.commit", false);
        config.put("auto.offset.reset", "none");
        config.put("default.api.timeout.ms", REQUEST_MS);
        config.put("request.timeout.ms", ATTEMPT_MS);
        config.putAll(more);
        return new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer());
    }

    /** What is there now; with --count so many, if need be waited for; with --follow for ever. */
    private Object consume(Call call) throws Exception {
        Args args = call.args;
        String topic = args.word("the topic");
        long only = args.number("partition", -1);
        long from = args.number("from", -1);
        long count = args.number("count", -1);
        long timeout = args.number("timeout", 15);
        boolean follow = args.flag("follow");
        Map<String, String> config = new HashMap<>(args.pairs("set"));
        config.putIfAbsent("isolation.level", args.flag("uncommitted") ? "read_uncommitted" : "read_committed");
        args.done();
        List<TopicPartition> parts = partitionsOf(topic).stream()
                .filter(p -> only < 0 || p.partition() == only).collect(Collectors.toList());
        if (parts.isEmpty()) throw new IllegalArgumentException("topic " + topic + " has no partition " + only);
        long read = 0;
        try (KafkaConsumer<byte[], byte[]> consumer = consumer(config)) {
            consumer.assign(parts);
            if (from < 0) consumer.seekToBeginning(parts);
            else parts.forEach(p -> consumer.seek(p, from));
            Map<TopicPartition, Long> end = consumer.endOffsets(parts);
            long deadline = System.nanoTime() + timeout * 1_000_000_000L;
            while (follow || (count >= 0 ? read < count
                    : parts.stream().anyMatch(p -> consumer.position(p) < end.get(p)))) {
                for (ConsumerRecord<byte[], byte[]> r : consumer.poll(Duration.ofMillis(100))) {
                    if (count >= 0 && read == count) break;
                    call.out.accept(recordOf(r));
                    read++;
                    deadline = System.nanoTime() + timeout * 1_000_000_000L;
                }
                if (!follow && System.nanoTime() > deadline)
                    throw new IllegalStateException("after " + read + " records no other came for " + timeout + " s");
            }
        }
        return Map.of("read", read);
    }

    private static Map<String, Object> recordOf(ConsumerRecord<byte[], byte[]> r) {
        Map<String, Object> m = new LinkedHashMap<>();
        m.put("partition", r.partition());
        m.put("offset", r.offset());
        m.put("time", r.timestamp());
        m.put("key", text(r.key()));
        m.put("value", text(r.value()));
        Map<String, Object> headers = new TreeMap<>();
        for (Header h : r.headers()) headers.put(h.key(), text(h.value()));
        if (!headers.isEmpty()) m.put("headers", headers);
        return m;
    }

    // ---- commands ----

    private Object run(Call call) throws Exception {
        String command = call.args.word("a command");
        switch (command) {
            case "topic":
                return topic(call.args);
            case "produce":
                return produce(call);
            case "consume":
                return consume(call);
            case "user":
                return user(call.args);
            default:
                throw new IllegalArgumentException("\"" + command + "\" is unknown; see scripts/kafka --help");
        }
    }

    private String explain(Throwable e) {
        if (e instanceof ExecutionException && e.getCause() != null) e = e.getCause();
        if (e instanceof IllegalArgumentException || e instanceof IllegalStateException) return e.getMessage();
        String text = e.getMessage() == null ? e.toString() : e.getMessage();
        if (e instanceof TimeoutException)
            return "no answer from " + client.get("bootstrap.servers") + " (" + text + ")";
        return e instanceof KafkaException ? text : e.getClass().getSimpleName() + ": " + text;
    }

    /** Answers are whole lines, in the order in which the commands end. */
    @SuppressWarnings("unchecked")
    private void serve(PrintStream out) throws IOException {
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line; (line = in.readLine()) != null;) {
            Map<String, Object> request = JSON.readValue(line, Map.class);
            Thread thread = new Thread(() -> {
                Map<String, Object> answer = new LinkedHashMap<>();
                answer.put("id", request.get("id"));
                try {
                    List<Object> read = new ArrayList<>();
                    Call call = new Call();
                    call.args = new Args((List<String>) request.get("args"));
                    call.records = ((List<Map<String, Object>>) request.getOrDefault("records", List.of())).stream();
                    call.out = read::add;
                    answer.put("result", run(call));
                    answer.put("records", read);
                } catch (Exception e) {
                    answer.put("error", explain(e));
                }
                try {
                    String text = JSON.writeValueAsString(answer);
                    synchronized (out) {
                        out.println(text);
                    }
                } catch (IOException e) {
                    throw new IllegalStateException(e);
                }
            });
            thread.setDaemon(true);
            thread.start();
        }
    }

    private static void print(PrintStream out, Object o, boolean json) {
        try {
            if (json) {
                out.println(JSON.writeValueAsString(o));
            } else if (o instanceof Collection<?> list) {
                list.forEach(out::println);
            } else if (o instanceof Map<?, ?> map && map.containsKey("offset")) {
                String value = map.get("value") == null ? "" : map.get("value").toString();
                out.println(map.get("key") == null ? value : map.get("key") + "\t" + value);
            } else if (o instanceof Map<?, ?> map) {
                List<?> rows = map.get("partitions") instanceof List<?> l ? l : List.of();
                String line = map.entrySet().stream().filter(e -> e.getValue() != rows)
                        .map(e -> e.getKey() + "=" + e.getValue()).collect(Collectors.joining(" "));
                if (!line.isEmpty()) out.println(line);
                rows.forEach(row -> print(out, row, false));
            }
        } catch (IOException e) {
            throw new IllegalStateException(e);
        }
    }

    /** BOOTSTRAP COMMAND [ARGUMENT]..., or BOOTSTRAP serve; --set is for all clients. */
    public static void main(String[] argv) throws IOException {
        KafkaTool tool = new KafkaTool(argv[0]);
        PrintStream out = new PrintStream(new FileOutputStream(FileDescriptor.out), true, StandardCharsets.UTF_8);
        int status = 0;
        try {
            Call call = new Call();
            call.args = new Args(Arrays.asList(argv).subList(1, argv.length));
            tool.client.putAll(call.args.pairs("set"));
            boolean json = call.args.flag("json");
            call.out = r -> {
                print(out, r, json);
                if (out.checkError()) Runtime.getRuntime().halt(0); // whoever read it has had enough
            };
            if (argv[1].equals("serve")) {
                boolean tidy = call.args.flag("tidy");
                tool.serve(out);
                if (tidy && !tool.created.isEmpty()) tool.admin().deleteTopics(tool.created).all().get();
            } else {
                Object result = tool.run(call);
                if (!argv[1].equals("consume")) print(out, result, json);
            }
        } catch (Exception e) {
            System.err.println("scripts/kafka: " + tool.explain(e));
            status = e instanceof IllegalArgumentException ? 64 : 1;
        }
        Runtime.getRuntime().halt(status); // what a client still wants to do may take long
    }
}
