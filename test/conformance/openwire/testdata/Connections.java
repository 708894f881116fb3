import java.util.concurrent.*;
import javax.jms.*;
import org.apache.activemq.ActiveMQMessageProducer;
import org.apache.activemq.AsyncCallback;

/** Logins, wire versions, and the ways to send. */
class Connections extends Scenario {
    private void speaks(int version) throws Exception {
        var c = connect("wireFormat.version=" + version);
        equal(version, c.getProtocolVersion());
        var s = session(c, TRANSACTED);
        var id = send(queue, "new to old", m -> m.setIntProperty("n", 1)).getJMSMessageID();
        var m = expect(s.createConsumer(queue, "n = 1"), "new to old");
        equal(id, m.getJMSMessageID());
        send(s, queue, "old to new");
        s.commit();
        c.close();
        expectLeft("old to new");
    }

    public void wireVersion6() throws Exception { speaks(6); }

    public void wireVersion9() throws Exception { speaks(9); }

    public void wireVersion10() throws Exception { speaks(10); }

    public void wireVersion11() throws Exception { speaks(11); }

    public void wrongPassword() throws Exception {
        fails(JMSSecurityException.class, () -> factory("").createConnection("guest", "wrong").start());
    }

    public void duplicateClientID() throws Exception {
        var first = connect("jms.clientID=" + name);
        fails(InvalidClientIDException.class, () -> factory("").createConnection().setClientID(name));
        expectNoMore(session(first, AUTO).createConsumer(queue), queue);
        first.close();
        connect("jms.clientID=" + name);
    }

    public void producerWindow() throws Exception {
        send(session("jms.useAsyncSend=true&jms.producerWindowSize=4096", AUTO), queue, numbers(100));
        expect(consumer(queue), numbers(100));
    }

    public void sendWithCallback() throws Exception {
        var result = new LinkedBlockingQueue<Object>();
        ((ActiveMQMessageProducer) session.createProducer(queue)).send(text("a"), new AsyncCallback() {
            public void onSuccess() { result.add("sent"); }

            public void onException(JMSException e) { result.add(e); }
        });
        equal("sent", take(result));
        expectLeft("a");
    }

    public void closeKeepsAsyncSends() throws Exception {
        var c = connect("jms.useAsyncSend=true");
        send(session(c, AUTO), queue, numbers(100));
        c.close();
        expectLeft(numbers(100));
    }

    @Slow
    public void keepAlive() throws Exception {
        var s = session("wireFormat.maxInactivityDuration=2000&wireFormat.maxInactivityDurationInitalDelay=1000", AUTO);
        var c = s.createConsumer(queue);
        equal(null, c.receive(7000));
        expectNoMore(c, queue);
    }
}
