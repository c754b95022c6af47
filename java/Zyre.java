// zyre for Java 8 and Android. The manual is docs/reference/c-and-java.md, and "Devices" in
// docs/reference/protocol/page-protocol.md has the protocol. License: MPL-2.0.

import java.io.*;
import java.math.BigInteger;
import java.net.*;
import java.nio.ByteBuffer;
import java.nio.charset.*;
import java.security.*;
import java.security.cert.*;
import java.util.*;
import java.util.concurrent.*;
import java.util.function.*;
import java.util.regex.*;
import javax.net.ssl.*;

/**
 * A guest of a cluster. It connects to a host ({@code zyre devices}), and moves to another one if that fails.
 * Values are null, Boolean, Long, BigInteger, Double, String, List and Map. You may also send other kinds of Number.
 * Any thread may call any method. One thread reads from the host and one writes, and neither runs your handlers.
 */
public final class Zyre implements AutoCloseable {
    public static final String VERSION = "2.0.0";

    /** Size limit for each message and value, in bytes. Hosts accept from 256 to 65535. */
    private static final int MAX_VALUE_BYTES = 16384;
    private static final int HOST_PORT = 5667;
    private static final int MAX_GROUPS = 16;
    private static final int MAX_FRAMES = 8;
    /** Limit for the records that wait for a host, and for the messages that wait for one handler. */
    private static final int MAX_QUEUED = 1000;
    private static final int MAX_RUNNING_CALLS = 8;
    private static final int MAX_ERROR_CHARS = 300;
    private static final int TIMEOUT_SECONDS = 10;
    private static final int SEARCH_MS = 500;
    private static final int CONNECT_MS = 2000;
    private static final int PING_MS = 2000;
    /** A host has failed if it is silent for four seconds after a ping. */
    private static final int SILENCE_MS = PING_MS + 4000;
    private static final int MIN_BACKOFF_MS = 50;
    private static final int MAX_BACKOFF_MS = 1000;

    /** Guards the changes of all fields. It is never held while we use the network or run a handler. */
    private final Object lock = new Object();
    /** After the start, only the reader uses this map. It refers to the next two sets. */
    private final Map<String, Object> hello;
    private final Set<String> groups = new CopyOnWriteArraySet<>();
    private final Set<String> patterns = new CopyOnWriteArraySet<>();
    private final List<String> hosts = new ArrayList<>();
    private final List<Handler<Packet>> subscriptions = new ArrayList<>();
    private final Map<String, Handler<Packet>> functions = new ConcurrentHashMap<>();
    /** By group and key. */
    private final Map<String, Map<String, State>> states = new HashMap<>();
    /** The records that no host has confirmed, by their sequence numbers. */
    private final TreeMap<Long, Packet> outbox = new TreeMap<>();
    /** The calls that wait, by the sequence numbers of their requests. The value is null until the answer arrives. */
    private final Map<Long, Packet> answers = new HashMap<>();
    private Handler<String> problems = new Handler<>("", 1, why -> System.err.println("zyre: " + why));
    /** The numbers of two of our records, and of the last delivery; and how many deliveries wait at the host. */
    private long lastPosted, lastSent, lastSeen, waitingAtHost;
    private boolean isStarted, isClosing, isWelcomed, mustAcknowledge;
    private volatile boolean isClosed;
    private Socket socket = new Socket();

    /** A call or a send has failed, or an argument is invalid. */
    public static final class Failure extends RuntimeException {
        private static final long serialVersionUID = 1;

        private Failure(String why) {
            super(why);
        }
    }

    /** A function that peers can call. Its caller gets the result, or the text of the exception. */
    public interface Function {
        Object call(List<Object> arguments) throws Exception;
    }

    /** A published value, with its topic and the name of its sender. */
    public static final class Message {
        public final String topic, sender;
        public final Object value;

        private Message(Packet shout) {
            topic = shout.field("group", String.class);
            sender = shout.field("name", String.class);
            value = Json.parse(shout.frame);
        }
    }

    /** Prepares a guest with a unique name. Configure it, and then call {@link #start}. */
    public Zyre(String name, String... groups) {
        this.groups.addAll(Arrays.asList(groups));
        hello = object("type", "hello", "name", name, "life", UUID.randomUUID().toString(), "groups", this.groups,
                "patterns", patterns, "longest", MAX_VALUE_BYTES, "cluster", "", "port", 5670);
    }

    /** Uses a key from {@code zyre keys device}. Calls and states need one, unless the host is open. */
    public Zyre key(String key) {
        String[] parts = key.trim().split("\\.");
        require(parts.length == 2 && parts[0].matches("[0-9a-f]{32}"), "this is no key from 'zyre keys device'");
        return configure(() -> hello.putAll(object("pin", parts[0], "ticket", parts[1])));
    }

    /** Uses these hosts, each "ADDRESS" or "ADDRESS:PORT", instead of searching by broadcast. */
    public Zyre hosts(String... addresses) {
        return configure(() -> hosts.addAll(Arrays.asList(addresses)));
    }

    /** Sets the name and the beacon port of the cluster, by default "" and 5670. */
    public Zyre cluster(String name, int port) {
        return configure(() -> hello.putAll(object("cluster", name, "port", port)));
    }

    /** Passes a sentence to the handler whenever something is lost or refused. By default, it goes to System.err. */
    public Zyre onProblem(Consumer<String> handler) {
        return configure(() -> problems = new Handler<>("", 1, handler));
    }

    /** Returns one key of a group's shared state. Call it before {@link #start}. */
    public State state(String group, String key) {
        configure(() -> states.computeIfAbsent(group, name -> new HashMap<>()).putIfAbsent(key, new State(group, key)));
        return states.get(group).get(key);
    }

    /** Connects in the background. From now on, the program keeps running until {@link #close}. */
    public Zyre start() {
        return configure(() -> {
            Map<String, Object> wanted = new HashMap<>();
            states.forEach((group, keys) -> wanted.put(group, object("keys", keys.keySet())));
            hello.put("states", wanted);
            isStarted = true;
            new Thread(this::stayConnected, "zyre reader").start();
        });
    }

    private Zyre configure(Runnable change) {
        synchronized (lock) {
            require(!isStarted, "this is only possible before start()");
            change.run();
            return this;
        }
    }

    /** Sends a value to the other subscribers of a topic. Throws Failure if the queue for the host stays full. */
    public void publish(String topic, Object value) {
        postWhenRoom(new Packet(object("type", "shout", "group", topic), Json.encode(value)));
    }

    /** Calls the handler, in a thread of its own, for each message to a topic. The pattern may have wildcards. */
    public void subscribe(String pattern, Consumer<Message> handler) {
        boolean isWildcard = pattern.matches("(?s).*([*?]|\\[.*\\]).*");
        synchronized (lock) {
            Set<String> names = isWildcard ? patterns : groups;
            require(names.size() < MAX_GROUPS || names.contains(pattern), "16 topics and 16 patterns are the limit");
            require(!pattern.isEmpty() && pattern.getBytes(StandardCharsets.UTF_8).length < 256, "invalid topic");
            names.add(pattern);
            subscriptions.add(new Handler<>(pattern, 1, shout -> handler.accept(new Message(shout))));
            post(new Packet(isWildcard ? object("type", "subscribe", "patterns", new ArrayList<>(patterns))
                    : object("type", "join", "group", pattern)));
        }
    }

    /** Offers a function. Up to eight calls run at once, each in its own thread. */
    public void function(String name, Function function) {
        functions.put(name, new Handler<>(name, MAX_RUNNING_CALLS, request -> {
            try {
                Object arguments = request.frame.length == 0 ? Collections.emptyList() : request.value();
                require(arguments instanceof List, "pass the arguments by position, as a JSON array");
                Object result = function.call(new ArrayList<>((List<?>) arguments));
                post(new Packet(object("type", "answer", "id", request.head.get("id")), Json.encode(result)));
            } catch (Throwable error) {
                postError(request, error instanceof Failure ? error.getMessage() : error.toString());
            }
        }));
    }

    /** Calls a function at any node that offers it, and returns the result. Throws Failure. */
    public Object call(String function, Object... arguments) {
        return callAt(null, TIMEOUT_SECONDS, function, arguments);
    }

    /** Like {@link #call}, with a timeout in seconds, and at the peer with this name or uuid unless that is null. */
    public Object callAt(String peer, double seconds, String function, Object... arguments) {
        byte[] frame = Json.encode(arguments == null ? Collections.singletonList(null) : Arrays.asList(arguments));
        long deadline = deadlineIn(seconds);
        synchronized (lock) {
            require(await(() -> isWelcomed, deadline), function + " was not called: no host");
            long id = lastPosted + 1;
            double left = (deadline - System.nanoTime()) / 1e9;
            post(new Packet(object("type", "request", "id", id, "peer", peer, "service", function, "timeout", left),
                    frame));
            answers.put(id, null);
            try {
                require(await(() -> answers.get(id) != null, deadline), function + ": no answer in time");
                Packet answer = answers.get(id);
                require(!answer.head.containsKey("error"), function + ": " + answer.head.get("error"));
                return answer.value();
            } finally {
                answers.remove(id);
                outbox.remove(id);
            }
        }
    }

    /** Waits until a host has all that was sent, and the values of the states are here. False at the timeout. */
    public boolean sync(double seconds) {
        synchronized (lock) {
            long number = post(new Packet(object("type", "sync")));
            try {
                return await(() -> !outbox.containsKey(number) && waitingAtHost == 0, deadlineIn(seconds));
            } finally {
                outbox.remove(number);
            }
        }
    }

    /** Sends what is queued, and leaves the cluster. If that takes 10 s, it reports the loss, and returns. */
    @Override
    public void close() {
        synchronized (lock) {
            if (isClosing) {
                return;
            }
            try {
                if (isStarted && (isWelcomed || outbox.values().stream().anyMatch(Packet::isMessage))) {
                    post(new Packet(object("type", "sleep", "seconds", 0)));
                    isClosing = true;
                    await(outbox::isEmpty, deadlineIn(TIMEOUT_SECONDS));
                }
            } catch (Failure interrupted) {
                // Close at once. The thread keeps its interrupt flag, and the loss is reported below.
            }
            isStarted = isClosing = isClosed = true;
            outbox.values().removeIf(packet -> !packet.isMessage());
            disconnect();
        }
        if (!outbox.isEmpty()) {  // in this thread, because the program may exit next
            problems.function.accept("closed with " + outbox.size() + " messages that no host has confirmed");
        }
    }

    /** One key of a shared state. Its value is byte[] if Python has written bytes. */
    public final class State {
        private final String group, key;
        private final List<Handler<Packet>> followers = new ArrayList<>();
        /** The last write or delivery. Each reader decodes its own copy, because it may change the result. */
        private volatile Packet present = new Packet(object());
        private long lastWrite, version;
        private boolean isLoaded;
        /** The version that the thread has read since its last write, and the time of that read. */
        private final ThreadLocal<long[]> lastRead = new ThreadLocal<>();

        private State(String group, String key) {
            this.group = group;
            this.key = key;
        }

        /** Returns the value, or null if there is none. The first call waits 10 s for a host, or throws. */
        public Object get() {
            synchronized (lock) {
                boolean isKnown = isLoaded || lastWrite > 0 || await(() -> isLoaded, deadlineIn(TIMEOUT_SECONDS));
                require(isKnown, "the state is not known yet, because no host has sent it");
                lastRead.set(isLoaded ? new long[] {version, ticks()} : null);
                return present.value();
            }
        }

        /** Changes the value here at once, and in the cluster as soon as there is a host. Null deletes the key. */
        public void set(Object value) {
            byte[] frame = value == null ? new byte[0] : Json.encode(value);
            Packet write = new Packet(object("type", "write", "group", group, "key", key, "at", ticks()), frame);
            long[] read = lastRead.get();
            lastRead.remove();
            if (read != null) {
                write.head.put("base", read[0]);
                write.head.put("read", read[1]);
            }
            synchronized (lock) {
                lastWrite = postWhenRoom(write);
                change(write);
            }
        }

        /** Calls the handler, in a thread of its own, for the present value if there is one, and for each change. */
        public void follow(Consumer<Object> handler) {
            Handler<Packet> follower = new Handler<>(key, 1, change -> handler.accept(change.value()));
            synchronized (lock) {
                followers.add(follower);
                if (present.value() != null) {
                    follower.submit(present);
                }
            }
        }

        private void change(Packet next) {
            if (!Objects.deepEquals(present.value(), next.value())) {
                present = next;
                followers.forEach(follower -> follower.submit(next));
            }
        }
    }

    /** A handler with its own threads and a bounded queue, so that it holds up nothing else if it hangs. */
    private final class Handler<T> {
        /** The pattern, key or function. It is empty for the handler of problems, which is not told of its own. */
        final String name;
        final Consumer<T> function;
        private final ThreadPoolExecutor executor;

        Handler(String name, int threads, Consumer<T> function) {
            this.name = name;
            this.function = function;
            BlockingQueue<Runnable> queue = new LinkedBlockingQueue<>(MAX_QUEUED);
            int core = threads == 1 ? 0 : threads;  // a new core thread would bypass the queue, and break the order
            executor = new ThreadPoolExecutor(core, threads, 1, TimeUnit.SECONDS, queue, Zyre::daemon);
            executor.allowCoreThreadTimeOut(true);
        }

        /** Queues an item. If the queue is full, the oldest item is dropped. The caller holds the lock. */
        void submit(T item) {
            if (executor.getQueue().remainingCapacity() == 0 && executor.getQueue().poll() != null && !name.isEmpty()) {
                report("a message is lost, because the handler for " + name + " is too slow");
            }
            executor.execute(() -> {
                try {
                    function.accept(item);
                } catch (Throwable error) {  // on Android, an uncaught exception would end the app
                    error.printStackTrace();
                    if (!name.isEmpty()) {
                        report("the handler for " + name + " has failed on a message: " + error);
                    }
                }
            });
        }
    }

    private void report(String why) {
        synchronized (lock) {
            problems.submit(why);
        }
    }

    private void postError(Packet request, String why) {
        String shortened = why.substring(0, Math.min(why.length(), MAX_ERROR_CHARS));
        post(new Packet(object("type", "answer", "id", request.head.get("id"), "error", shortened)));
    }

    /** Queues a record, and returns its sequence number. */
    private long post(Packet packet) {
        synchronized (lock) {
            require(!isClosing, "close() was called");
            require(packet.frame.length <= MAX_VALUE_BYTES, "the value is too long: its JSON exceeds 16 KiB");
            packet.head.put("n", lastPosted + 1);
            // A host closes the connection after a longer record, and we would then repeat that record endlessly.
            require(packet.encode().length <= MAX_VALUE_BYTES + 2048, "a name is too long");
            outbox.put(++lastPosted, packet);
            lock.notifyAll();
            return lastPosted;
        }
    }

    private long postWhenRoom(Packet packet) {
        synchronized (lock) {
            await(() -> outbox.size() < MAX_QUEUED || !isWelcomed, deadlineIn(TIMEOUT_SECONDS));
            require(outbox.size() < MAX_QUEUED, "not sent: " + MAX_QUEUED + " messages wait for a host");
            return post(packet);
        }
    }

    /** Waits for a condition, and returns false at the deadline or when we are closed. The caller holds the lock. */
    private boolean await(BooleanSupplier condition, long deadline) {
        require(isStarted || condition.getAsBoolean(), "call start() first");
        try {
            while (!isClosed && !condition.getAsBoolean() && deadline - System.nanoTime() > 0) {
                TimeUnit.NANOSECONDS.timedWait(lock, deadline - System.nanoTime());
            }
        } catch (InterruptedException error) {
            Thread.currentThread().interrupt();
            throw new Failure("interrupted");
        }
        return !isClosed && condition.getAsBoolean();
    }

    private static long ticks() {
        return TimeUnit.NANOSECONDS.toMillis(System.nanoTime());
    }

    /** Tries one host after the other, until we are closed. */
    private void stayConnected() {
        Set<String> avoided = new HashSet<>();
        Set<String> reported = new HashSet<>();
        for (int backoff = MIN_BACKOFF_MS; !isClosed; backoff = Math.min(2 * backoff, MAX_BACKOFF_MS)) {
            String host = "no host answers";
            try {
                host = hosts.isEmpty() ? search(avoided) : hosts.get(0);
                talk(host);
            } catch (IOException | GeneralSecurityException | RuntimeException error) {
                String why = host + ": " + (error.getMessage() == null ? "the connection is lost" : error.getMessage());
                synchronized (lock) {
                    // A host that has said bye, or sent nonsense, will probably do it again. So the backoff grows.
                    if (isWelcomed && error instanceof IOException) {
                        backoff = MIN_BACKOFF_MS;
                        reported.clear();
                        avoided.clear();
                    }
                    if (!isClosing && reported.size() < MAX_QUEUED && reported.add(why)) {
                        report(why);
                    }
                    disconnect();
                    await(() -> false, deadlineIn(backoff / 1000.0));
                }
            }
            Collections.rotate(hosts, -1);
        }
    }

    /** Returns the first host that answers a broadcast. It skips that host from then on, until no other one answers. */
    private String search(Set<String> avoided) throws IOException {
        Map<String, Object> query = new HashMap<>(hello);
        query.keySet().retainAll(Arrays.asList("name", "groups", "cluster", "port", "pin"));
        byte[] bytes = Json.encode(query);
        try (DatagramSocket udp = new DatagramSocket()) {
            for (String everyone : Arrays.asList("255.255.255.255", "127.255.255.255")) {
                try {
                    udp.send(new DatagramPacket(bytes, bytes.length, InetAddress.getByName(everyone), HOST_PORT));
                } catch (IOException unreachable) {
                    // The Wi-Fi is down, or this system has no broadcasts on loopback. The other address may work.
                }
            }
            long deadline = deadlineIn(SEARCH_MS / 1000.0);
            for (long left = SEARCH_MS; left > 0; left = (deadline - System.nanoTime()) / 1_000_000) {
                DatagramPacket reply = new DatagramPacket(new byte[6], 6);
                udp.setSoTimeout((int) left);
                udp.receive(reply);
                String port = new String(reply.getData(), 0, reply.getLength(), StandardCharsets.US_ASCII);
                String host = reply.getAddress().getHostAddress() + ":" + port;
                if (port.matches("[0-9]{1,5}") && avoided.size() < MAX_QUEUED && avoided.add(host)) {
                    return host;
                }
            }
            throw new SocketTimeoutException();
        } catch (SocketTimeoutException silence) {
            avoided.clear();
            throw new IOException("does 'zyre devices' run, with this cluster and key?", silence);
        }
    }

    /** Connects, and reads the host's records until an exception ends the connection. */
    private void talk(String host) throws IOException, GeneralSecurityException {
        Socket plain = new Socket();
        synchronized (lock) {
            require(!isClosed, "closed");
            socket = plain;
        }
        String[] address = (host + ":" + HOST_PORT).split(":");
        plain.connect(new InetSocketAddress(address[0], Integer.parseInt(address[1])), CONNECT_MS);
        plain.setTcpNoDelay(true);
        plain.setSoTimeout(SILENCE_MS);
        Socket stream = hello.containsKey("pin") ? new Pin((String) hello.get("pin")).secure(plain) : plain;
        OutputStream output = stream.getOutputStream();
        hello.put("clock", ticks());
        output.write(new Packet(hello).encode());
        DataInputStream input = new DataInputStream(new BufferedInputStream(stream.getInputStream()));
        while (true) {
            Packet packet = Packet.read(input);
            synchronized (lock) {
                if (packet.is("welcome") && !isWelcomed) {
                    isWelcomed = true;
                    hello.put("again", true);
                    daemon(() -> keepWriting(plain, output)).start();
                }
                receive(packet);
                lock.notifyAll();
            }
        }
    }

    private void keepWriting(Socket plain, OutputStream output) {
        try {
            while (true) {
                Packet next = new Packet(object("type", "ack"));
                synchronized (lock) {
                    await(() -> plain.isClosed() || mustAcknowledge || outbox.higherKey(lastSent) != null,
                            deadlineIn(PING_MS / 1000.0));
                    if (plain.isClosed()) {
                        return;
                    }
                    if (mustAcknowledge || outbox.higherKey(lastSent) == null) {
                        next.head.put("seen", lastSeen);
                        mustAcknowledge = false;
                    } else {
                        lastSent = outbox.higherKey(lastSent);
                        next = outbox.get(lastSent);
                    }
                }
                output.write(next.encode());
            }
        } catch (IOException broken) {
            // The reader gets the same error, after the host's last records, and reconnects.
        }
    }

    /** Closes the socket, and fails the calls that were sent. We never repeat them, because they could run twice. */
    private void disconnect() {
        for (Map.Entry<Long, Packet> call : answers.entrySet()) {
            if (call.getKey() <= lastSent && call.getValue() == null) {
                outbox.remove(call.getKey());
                call.setValue(new Packet(object("error", "the host is lost; the function may have run")));
            }
        }
        isWelcomed = false;
        lastSent = 0;
        lock.notifyAll();
        try {
            socket.close();
        } catch (IOException error) {
            report("a socket did not close: " + error);
        }
    }

    private void receive(Packet packet) {
        require(!packet.is("bye"), String.valueOf(packet.head.get("why")));
        require(isWelcomed, "the host has sent no welcome");
        if (packet.head.containsKey("n")) {
            long number = packet.field("n", Long.class);
            require(outbox.size() < 2 * MAX_QUEUED, "the host does not confirm our records");
            mustAcknowledge = true;
            if (number != lastSeen) {
                lastSeen = number;
                deliver(packet);
            }
        } else if (packet.is("welcome") || packet.is("ack")) {
            long got = packet.field("got", Long.class);
            require(got <= lastPosted, "the host confirms a record that we have not sent");
            waitingAtHost = packet.field("waiting", Long.class);
            outbox.headMap(got, true).clear();
        } else if (packet.is("answer")) {
            answers.replace(packet.field("id", Long.class), null, packet);
        }
    }

    private void deliver(Packet packet) {
        if (packet.is("shout")) {
            Object matching = packet.head.getOrDefault("patterns", Collections.emptyList());
            String topic = packet.field("group", String.class);
            for (Handler<Packet> handler : subscriptions) {
                if (handler.name.equals(topic) || ((List<?>) matching).contains(handler.name)) {
                    handler.submit(packet);
                }
            }
        } else if (packet.is("request") && !isClosing) {
            Handler<Packet> handler = functions.get(packet.field("service", String.class));
            if (handler == null) {
                postError(packet, "");
            } else {
                handler.submit(packet);
            }
        } else if (packet.is("value")) {
            State state = states.getOrDefault(packet.head.get("group"), Collections.emptyMap())
                    .get(packet.head.get("key"));
            if (state != null && !outbox.containsKey(state.lastWrite)) {  // our unconfirmed write is newer
                state.version = packet.field("version", Long.class);
                state.change(packet);
            }
        } else if (packet.is("loaded")) {
            states.getOrDefault(packet.head.get("group"), Collections.emptyMap()).values()
                    .forEach(state -> state.isLoaded = true);
        } else if (packet.is("whisper")) {
            report("a whisper of " + packet.head.get("name") + " is dropped; it should publish, or call a function");
        } else if (packet.is("gap") || packet.is("refused")) {
            report(packet.field("why", String.class));
        }
    }

    /** A record of the protocol: its head, and its first frame, which is empty if it has none. */
    private static final class Packet {
        final Map<String, Object> head;
        final byte[] frame;

        Packet(Map<String, Object> head, byte... frame) {
            this.head = head;
            this.frame = frame;
        }

        static Packet read(DataInputStream input) throws IOException {
            Object parsed = Json.parse(readBytes(input, input.readUnsignedShort()));
            require(parsed instanceof Map, "the head of a record is no object");
            Map<String, Object> head = object("sizes", Collections.emptyList());
            ((Map<?, ?>) parsed).forEach((name, value) -> head.put((String) name, value));
            List<byte[]> frames = new ArrayList<>();
            for (Object size : new Packet(head).field("sizes", List.class)) {
                require(size instanceof Long && frames.size() < MAX_FRAMES, "a record has invalid sizes");
                frames.add(readBytes(input, (Long) size));
            }
            return frames.isEmpty() ? new Packet(head) : new Packet(head, frames.get(0));
        }

        private static byte[] readBytes(DataInputStream input, long size) throws IOException {
            require(size >= 0 && size <= MAX_VALUE_BYTES, "invalid length: " + size);
            byte[] bytes = new byte[(int) size];
            input.readFully(bytes);
            return bytes;
        }

        byte[] encode() {
            Map<String, Object> sized = new LinkedHashMap<>(head);
            if (frame.length > 0) {
                sized.put("sizes", Collections.singletonList(frame.length));
            }
            byte[] text = Json.encode(sized);
            ByteBuffer buffer = ByteBuffer.allocate(2 + text.length + frame.length);
            return buffer.putShort((short) text.length).put(text).put(frame).array();
        }

        boolean is(String type) {
            return type.equals(head.get("type"));
        }

        boolean isMessage() {
            return is("shout") || is("write") || is("answer");
        }

        <T> T field(String name, Class<T> type) {
            require(type.isInstance(head.get(name)), "a record has no valid field " + name);
            return type.cast(head.get(name));
        }

        Object value() {
            if (Boolean.TRUE.equals(head.get("bytes"))) {
                return frame.clone();
            }
            return frame.length == 0 ? null : Json.parse(frame);
        }
    }

    /** Trusts only the certificate whose hash is in the device's key. Its dates and its signature mean nothing. */
    private static final class Pin implements X509TrustManager {
        private final MessageDigest sha256 = MessageDigest.getInstance("SHA-256");
        private final String digits;

        Pin(String digits) throws GeneralSecurityException {
            this.digits = digits;
        }

        Socket secure(Socket plain) throws IOException, GeneralSecurityException {
            SSLContext context = SSLContext.getInstance("TLS");
            context.init(null, new TrustManager[] {this}, null);
            SSLSocket tls = (SSLSocket) context.getSocketFactory().createSocket(plain, digits, plain.getPort(), true);
            SSLParameters parameters = tls.getSSLParameters();
            parameters.setServerNames(Collections.singletonList(new SNIHostName(digits)));
            tls.setSSLParameters(parameters);
            tls.startHandshake();
            return tls;
        }

        @Override
        public void checkServerTrusted(X509Certificate[] chain, String algorithm) throws CertificateException {
            byte[] hash = Arrays.copyOf(sha256.digest(chain[0].getEncoded()), 16);
            if (!new BigInteger(1, hash).equals(new BigInteger(digits, 16))) {
                throw new CertificateException("this host does not belong to the cluster of the key");
            }
        }

        @Override
        public void checkClientTrusted(X509Certificate[] chain, String algorithm) throws CertificateException {
            throw new CertificateException("a device accepts no connections");
        }

        @Override
        public X509Certificate[] getAcceptedIssuers() {
            return new X509Certificate[0];
        }
    }

    /** Reads and writes JSON. Both directions throw Failure. */
    static final class Json {
        /** Limits the recursion, so that neither a host nor a list that contains itself overflows the stack. */
        private static final int MAX_DEPTH = 100;
        private static final Pattern TOKEN = Pattern.compile("\\G[ \t\r\n]*+([\\[\\]\\{\\}:,]|true|false|null|\\z"
                + "|-?(?:0|[1-9][0-9]*)(\\.[0-9]+)?([eE][-+]?[0-9]+)?"  // a number
                + "|\"(?:[^\"\\\\\\x00-\\x1f]++|\\\\[\"\\\\/bfnrt]|\\\\u[0-9a-fA-F]{4})*+\")");  // a string
        private final Matcher matcher;
        private String token;

        private Json(CharSequence text) {
            matcher = TOKEN.matcher(text);
            advance();
        }

        static Object parse(byte[] bytes) {
            // Python sends these in a binary format, whose first byte cannot begin a text.
            require(bytes.length == 0 || bytes[0] != (byte) 0x89, "a value has NaN, bytes or arrays instead of JSON");
            try {
                Json json = new Json(StandardCharsets.UTF_8.newDecoder().decode(ByteBuffer.wrap(bytes)));
                Object value = json.read(0);
                require(json.token.isEmpty(), "invalid JSON");
                return value;
            } catch (CharacterCodingException error) {
                throw new Failure("invalid JSON: it is not UTF-8");
            }
        }

        /** Moves to the next token, which is empty at the end of the text, and returns the former one. */
        private String advance() {
            String former = token;
            require(matcher.find(), "invalid JSON");
            token = matcher.group(1);
            return former;
        }

        private Object read(int depth) {
            require(depth < MAX_DEPTH, "JSON is nested too deeply");
            String first = advance();
            if (first.equals("[")) {
                List<Object> list = new ArrayList<>();
                while (hasMore("]", list.isEmpty())) {
                    list.add(read(depth + 1));
                }
                return list;
            } else if (first.equals("{")) {
                Map<String, Object> map = new LinkedHashMap<>();
                while (hasMore("}", map.isEmpty())) {
                    String key = advance();
                    require(key.startsWith("\"") && advance().equals(":"), "invalid JSON");
                    map.put(unquote(key), read(depth + 1));
                }
                return map;
            } else if (first.startsWith("\"")) {
                return unquote(first);
            } else if (first.equals("true") || first.equals("false") || first.equals("null")) {
                return first.equals("null") ? null : Boolean.valueOf(first);
            }
            require(first.matches("-?[0-9].*"), "invalid JSON");
            if (!first.matches("-?[0-9]+")) {
                Double number = Double.valueOf(first);
                require(!number.isInfinite(), "a number is too large for a Double");
                return number;
            }
            BigInteger integer = new BigInteger(first);
            return integer.bitLength() < Long.SIZE ? (Object) integer.longValue() : integer;
        }

        /** Consumes the bracket that ends a list or an object, or the comma before its next element. */
        private boolean hasMore(String bracket, boolean isFirst) {
            boolean isEnd = token.equals(bracket);
            if (isEnd || !isFirst) {
                require(advance().equals(isEnd ? bracket : ","), "invalid JSON");
            }
            return !isEnd;
        }

        private static String unquote(String token) {
            StringBuilder text = new StringBuilder();
            for (int at = 1; at < token.length() - 1; at++) {
                if (token.charAt(at) != '\\') {
                    text.append(token.charAt(at));
                } else if (token.charAt(++at) == 'u') {
                    text.append((char) Integer.parseInt(token.substring(at + 1, at + 5), 16));
                    at += 4;
                } else {
                    text.append("\"\\/\b\f\n\r\t".charAt("\"\\/bfnrt".indexOf(token.charAt(at))));
                }
            }
            return text.toString();
        }

        static byte[] encode(Object value) {
            return write(value, 0).getBytes(StandardCharsets.UTF_8);
        }

        private static String write(Object value, int depth) {
            require(depth < MAX_DEPTH, "the value is nested too deeply");
            if (value instanceof CharSequence) {
                StringBuilder text = new StringBuilder("\"");
                for (int code : value.toString().codePoints().toArray()) {
                    boolean isHalf = Character.getType(code) == Character.SURROGATE;  // which UTF-8 cannot express
                    if (code == '"' || code == '\\') {
                        text.append('\\').appendCodePoint(code);
                    } else if (code < ' ' || isHalf) {
                        text.append(String.format("\\u%04x", code));
                    } else {
                        text.appendCodePoint(code);
                    }
                }
                return text.append('"').toString();
            } else if (value instanceof Map) {
                StringJoiner fields = new StringJoiner(",", "{", "}");
                ((Map<?, ?>) value).forEach((key, one) -> fields.add(write("" + key, 0) + ":" + write(one, depth + 1)));
                return fields.toString();
            } else if (value instanceof Iterable) {
                StringJoiner elements = new StringJoiner(",", "[", "]");
                ((Iterable<?>) value).forEach(element -> elements.add(write(element, depth + 1)));
                return elements.toString();
            }
            boolean isNumber = value instanceof Number && value.toString().matches("-?[0-9].*");  // not NaN
            require(isNumber || value == null || value instanceof Boolean, "JSON cannot express " + value);
            return String.valueOf(value);
        }
    }

    /** Returns a map of these names and values, which alternate. */
    private static Map<String, Object> object(Object... namesAndValues) {
        Map<String, Object> map = new LinkedHashMap<>();
        for (int at = 0; at < namesAndValues.length; at += 2) {
            map.put((String) namesAndValues[at], namesAndValues[at + 1]);
        }
        return map;
    }

    private static void require(boolean condition, String problem) {
        if (!condition) {
            throw new Failure(problem);
        }
    }

    private static long deadlineIn(double seconds) {
        return System.nanoTime() + (long) (seconds * 1e9);
    }

    private static Thread daemon(Runnable task) {
        Thread thread = new Thread(task, "zyre");
        thread.setDaemon(true);
        return thread;
    }
}
