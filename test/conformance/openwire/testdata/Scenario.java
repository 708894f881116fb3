import java.io.*;
import java.lang.annotation.*;
import java.lang.reflect.*;
import java.util.*;
import java.util.concurrent.*;
import javax.jms.*;
import javax.jms.Queue;
import org.apache.activemq.ActiveMQConnection;
import org.apache.activemq.ActiveMQConnectionFactory;

/**
 * A Scenario has a connection, a session with automatic acknowledgement, a queue and a topic of its own. Each public method of a
 * subclass is a scenario. Package scenario describes the input and output of main.
 */
abstract class Scenario {
    /** Marks a scenario that -short leaves out. */
    @Retention(RetentionPolicy.RUNTIME) @interface Slow {}

    /** Marks a scenario in which Turnstone differs from ActiveMQ on purpose. */
    @Retention(RetentionPolicy.RUNTIME) @interface TurnstoneOnly {}

    interface Action { void run() throws Exception; }

    interface Change { void apply(Message m) throws JMSException; }

    static final int TIMEOUT = 20_000; // milliseconds
    static final int AUTO = Session.AUTO_ACKNOWLEDGE, CLIENT = Session.CLIENT_ACKNOWLEDGE, TRANSACTED = Session.SESSION_TRANSACTED;
    static final String QUICK_REDELIVERY = "jms.redeliveryPolicy.initialRedeliveryDelay=0&jms.redeliveryPolicy.redeliveryDelay=0";

    private final List<Connection> connections = new ArrayList<>();
    String name; // one word that no other scenario or run has
    ActiveMQConnection connection;
    Session session;
    Queue queue;
    Topic topic;

    public static void main(String[] args) throws Exception {
        var scenarios = new TreeMap<String, Method>();
        for (var subject : List.of(Messages.class, Acks.class, Transactions.class, Consumers.class, Selectors.class, Topics.class,
                Destinations.class, Connections.class, Spring.class)) {
            for (var m : subject.getDeclaredMethods()) {
                if (Modifier.isPublic(m.getModifiers()) && !excludes("SHORT", m, Slow.class) && !excludes("PEER", m, TurnstoneOnly.class)) {
                    scenarios.put(subject.getName() + "." + m.getName(), m);
                }
            }
        }
        System.out.println(String.join(" ", scenarios.keySet()));
        new BufferedReader(new InputStreamReader(System.in)).lines()
            .forEach(line -> new Thread(() -> System.out.println(line + " " + run(scenarios.get(line)))).start());
        System.exit(0);
    }

    private static boolean excludes(String variable, Method m, Class<? extends Annotation> mark) {
        return !System.getenv(variable).isEmpty() && m.isAnnotationPresent(mark);
    }

    private static String run(Method m) {
        try {
            var s = (Scenario) m.getDeclaringClass().getDeclaredConstructor().newInstance();
            s.name = m.getName() + "-" + Long.toHexString(new Random().nextLong());
            s.connection = s.connect("");
            s.session = session(s.connection, AUTO);
            s.queue = s.session.createQueue(s.name);
            s.topic = s.session.createTopic(s.name);
            m.invoke(s);
            for (var c : s.connections) c.close();
            return "ok";
        } catch (Throwable e) {
            var trace = new StringWriter();
            (e instanceof InvocationTargetException ? e.getCause() : e).printStackTrace(new PrintWriter(trace));
            return String.join("\t", trace.toString().lines().map(String::strip).filter(l -> !l.startsWith("at java.base")).limit(30).toList());
        }
    }

    static String url(String options) { return "tcp://" + System.getenv("OPENWIRE") + (options.isEmpty() ? "" : "?" + options); }

    static ActiveMQConnectionFactory factory(String options) { return new ActiveMQConnectionFactory("guest", "guest", url(options)); }

    /** Returns a started connection with the options of a URL. */
    ActiveMQConnection connect(String options) throws JMSException {
        var c = (ActiveMQConnection) factory(options).createConnection();
        connections.add(c);
        c.start();
        return c;
    }

    /** Ends a connection as the client's crash would. */
    void drop(ActiveMQConnection c) throws Exception {
        connections.remove(c);
        c.getTransport().stop();
    }

    static Session session(Connection c, int mode) throws JMSException { return c.createSession(mode == TRANSACTED, mode); }

    /** Returns a session of a new connection. */
    Session session(String options, int mode) throws JMSException { return session(connect(options), mode); }

    MessageConsumer consumer(Destination d) throws JMSException { return session.createConsumer(d); }

    /** Returns a consumer of the dead letters that send has marked as this scenario's. */
    MessageConsumer deadLetters() throws JMSException {
        return session.createConsumer(session.createQueue("ActiveMQ.DLQ"), "scenario = '" + name + "'");
    }

    Message text(String body) throws JMSException {
        var m = session.createTextMessage(body);
        m.setStringProperty("scenario", name);
        return m;
    }

    void send(Destination d, String... bodies) throws JMSException { send(session, d, bodies); }

    void send(Session s, Destination d, String... bodies) throws JMSException {
        var producer = s.createProducer(d);
        for (var body : bodies) producer.send(text(body));
        producer.close();
    }

    /** Sends a message after a change, which may also set its priority and its delivery mode. */
    Message send(Destination d, String body, Change change) throws JMSException {
        var m = text(body);
        m.setJMSDeliveryMode(DeliveryMode.PERSISTENT);
        m.setJMSPriority(Message.DEFAULT_PRIORITY);
        change.apply(m);
        var producer = session.createProducer(d);
        producer.send(m, m.getJMSDeliveryMode(), m.getJMSPriority(), 0);
        producer.close();
        return m;
    }

    /** Sends the messages of numbers(count) with one commit. */
    void fill(Destination d, int count) throws JMSException {
        var s = session(connection, TRANSACTED);
        send(s, d, numbers(count));
        s.commit();
    }

    static String[] numbers(int count) {
        var all = new String[count];
        Arrays.setAll(all, Integer::toString);
        return all;
    }

    static String body(Object m) throws JMSException { return ((TextMessage) m).getText(); }

    static Message receive(MessageConsumer c) throws JMSException {
        var m = c.receive(TIMEOUT);
        check(m != null, "no message arrives");
        return m;
    }

    /** Receives messages with some bodies in order, and returns the last. */
    static Message expect(MessageConsumer c, String... bodies) throws JMSException {
        Message m = null;
        for (var body : bodies) equal(body, body(m = receive(c)));
        return m;
    }

    static void expectInAnyOrder(MessageConsumer c, String... bodies) throws JMSException {
        var missing = new ArrayList<>(List.of(bodies));
        while (!missing.isEmpty()) {
            var body = body(receive(c));
            check(missing.remove(body), "got " + body + ", want one of " + missing);
        }
    }

    /** Proves with a marker that nothing else waits for a consumer. */
    void expectNoMore(MessageConsumer c, Destination d) throws JMSException {
        send(d, "marker");
        expect(c, "marker");
    }

    /** Proves that the queue has just these messages. */
    void expectLeft(String... bodies) throws JMSException {
        var c = consumer(queue);
        expect(c, bodies);
        expectNoMore(c, queue);
        c.close();
    }

    static <T> T take(BlockingQueue<T> from) throws InterruptedException {
        var value = from.poll(TIMEOUT, TimeUnit.MILLISECONDS);
        check(value != null, "the listener is not called");
        return value;
    }

    /** Polls for a state that the client does not signal. */
    static void await(String what, Callable<Boolean> holds) throws Exception {
        for (long end = System.currentTimeMillis() + TIMEOUT; !holds.call(); Thread.sleep(10)) {
            check(System.currentTimeMillis() < end, "timeout: " + what);
        }
    }

    static void check(boolean holds, String failure) {
        if (!holds) throw new AssertionError(failure);
    }

    static void equal(Object want, Object got) {
        if (!Objects.deepEquals(want, got)) throw new AssertionError(String.format("got %.300s, want %.300s", got, want));
    }

    static <E extends Exception> E fails(Class<E> want, Action action) throws Exception {
        try {
            action.run();
        } catch (Exception e) {
            if (want.isInstance(e)) return want.cast(e);
            throw e;
        }
        throw new AssertionError("no " + want.getSimpleName());
    }
}
