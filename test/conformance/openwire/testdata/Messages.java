import java.util.*;
import javax.jms.*;
import org.apache.activemq.command.ActiveMQMessage;

/** Bodies, properties and headers arrive as they were sent. */
class Messages extends Scenario {
    static final String UNUSUAL = "a\0b \u00e9\u20ac \ud83d\udc26";
    // The client itself garbles NUL and characters beyond the BMP in properties and maps.
    static final Map<String, Object> VALUES = Map.of("boolean", true, "byte", (byte) -1, "short", (short) -300, "int", 1 << 20,
        "long", Long.MIN_VALUE, "float", 1.5f, "double", -0.1, "string", "\u00e9\u20ac", "empty", "", "longString", "x".repeat(10_000));

    @SuppressWarnings("unchecked")
    private <M extends Message> M pass(Session s, M m) throws JMSException {
        s.createProducer(queue).send(m);
        var c = consumer(queue);
        var got = receive(c);
        c.close();
        equal(m.getClass(), got.getClass());
        return (M) got;
    }

    private void passText(Session s, String text) throws Exception { equal(text, pass(s, s.createTextMessage(text)).getText()); }

    private void passBytes(Session s, int size) throws Exception {
        byte[] sent = new byte[size], got = new byte[size];
        new Random(1).nextBytes(sent);
        var m = s.createBytesMessage();
        m.writeBytes(sent);
        m = pass(s, m);
        equal((long) size, m.getBodyLength());
        m.readBytes(got);
        equal(sent, got);
    }

    private void passMap(Session s) throws Exception {
        var values = new HashMap<>(VALUES);
        values.putAll(Map.of("char", '\u20ac', "bytes", new byte[] {0, -1}));
        var m = s.createMapMessage();
        for (var e : values.entrySet()) m.setObject(e.getKey(), e.getValue());
        m = pass(s, m);
        for (var e : values.entrySet()) equal(e.getValue(), m.getObject(e.getKey()));
    }

    private void passStream(Session s) throws Exception {
        var values = new ArrayList<>(VALUES.values());
        values.addAll(Arrays.asList('c', new byte[] {0, -1}, null));
        var m = s.createStreamMessage();
        for (var value : values) m.writeObject(value);
        m = pass(s, m);
        for (var value : values) equal(value, m.readObject());
        fails(MessageEOFException.class, m::readObject);
    }

    private void passObject(Session s) throws Exception { equal(UNUSUAL, pass(s, s.createObjectMessage(UNUSUAL)).getObject()); }

    private void passAll(String options) throws Exception {
        var s = session(options, AUTO);
        passText(s, UNUSUAL.repeat(100));
        passBytes(s, 1000);
        passMap(s);
        passStream(s);
        passObject(s);
    }

    public void plain() throws Exception { pass(session, session.createMessage()); }

    public void text() throws Exception { passText(session, "hello"); }

    public void unusualText() throws Exception { passText(session, UNUSUAL); }

    public void bytes() throws Exception { passBytes(session, 1000); }

    public void map() throws Exception { passMap(session); }

    public void stream() throws Exception { passStream(session); }

    public void object() throws Exception { passObject(session); }

    public void compressed() throws Exception { passAll("jms.useCompression=true"); }

    public void fromWireVersion9() throws Exception { passAll("wireFormat.version=9"); }

    public void looseEncoding() throws Exception { passAll("wireFormat.tightEncodingEnabled=false&wireFormat.cacheEnabled=false"); }

    public void nullBodies() throws Exception {
        passText(session, null);
        passText(session, "");
        passBytes(session, 0);
        equal(null, pass(session, session.createObjectMessage()).getObject());
        equal(false, pass(session, session.createMapMessage()).getMapNames().hasMoreElements());
        fails(MessageEOFException.class, pass(session, session.createStreamMessage())::readObject);
    }

    public void large() throws Exception {
        passBytes(session, 3 << 20);
        passText(session, UNUSUAL.repeat(50_000));
    }

    public void properties() throws Exception {
        var m = session.createMessage();
        for (var e : VALUES.entrySet()) m.setObjectProperty(e.getKey(), e.getValue());
        m.setStringProperty("nothing", null);
        m = pass(session, m);
        for (var e : VALUES.entrySet()) equal(e.getValue(), m.getObjectProperty(e.getKey()));
        equal(null, m.getObjectProperty("nothing"));
        equal(VALUES.size() + 1, ((ActiveMQMessage) m).getProperties().size());
    }

    public void headers() throws Exception {
        var sent = text("a");
        sent.setJMSCorrelationID(UNUSUAL);
        sent.setJMSType("order");
        sent.setJMSReplyTo(topic);
        sent.setStringProperty("JMSXGroupID", "group");
        sent.setIntProperty("JMSXGroupSeq", 3);
        session.createProducer(queue).send(sent, DeliveryMode.PERSISTENT, 7, 600_000);
        var m = expect(consumer(queue), "a");
        equal(List.of(sent.getJMSMessageID(), sent.getJMSTimestamp(), sent.getJMSExpiration()),
            List.of(m.getJMSMessageID(), m.getJMSTimestamp(), m.getJMSExpiration()));
        equal(List.of(UNUSUAL, "order", topic, queue, DeliveryMode.PERSISTENT, 7, false), List.of(m.getJMSCorrelationID(), m.getJMSType(),
            m.getJMSReplyTo(), m.getJMSDestination(), m.getJMSDeliveryMode(), m.getJMSPriority(), m.getJMSRedelivered()));
        equal(List.of("group", 3, 1),
            List.of(m.getStringProperty("JMSXGroupID"), m.getIntProperty("JMSXGroupSeq"), m.getIntProperty("JMSXDeliveryCount")));
    }

    public void absentHeaders() throws Exception {
        var producer = session.createProducer(null);
        producer.setDisableMessageTimestamp(true);
        producer.send(queue, text("a"), DeliveryMode.NON_PERSISTENT, 0, 0);
        var m = expect(consumer(queue), "a");
        equal(Arrays.asList(null, null, null, 0L, 0L, 0, DeliveryMode.NON_PERSISTENT), Arrays.asList(m.getJMSCorrelationID(), m.getJMSType(),
            m.getJMSReplyTo(), m.getJMSTimestamp(), m.getJMSExpiration(), m.getJMSPriority(), m.getJMSDeliveryMode()));
    }

    public void expiry() throws Exception {
        var m = text("expired");
        session.createProducer(queue).send(m, DeliveryMode.PERSISTENT, 4, 100);
        await("the expiration", () -> System.currentTimeMillis() > m.getJMSExpiration());
        expectLeft();
        var dead = expect(deadLetters(), "expired");
        equal(0L, dead.getJMSExpiration());
        equal(m.getJMSExpiration(), dead.getLongProperty("originalExpiration"));
    }

    public void scheduledDelay() throws Exception {
        var c = consumer(queue);
        long start = System.currentTimeMillis();
        send(queue, "later", m -> m.setLongProperty("AMQ_SCHEDULED_DELAY", 1000));
        expect(c, "later");
        check(System.currentTimeMillis() - start >= 900, "the message is early"); // ActiveMQ rounds
        send(queue, "much later", m -> m.setLongProperty("AMQ_SCHEDULED_DELAY", 600_000));
        expectNoMore(c, queue);
    }
}
