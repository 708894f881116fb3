import java.util.concurrent.*;
import javax.jms.*;
import org.apache.activemq.ActiveMQMessageConsumer;
import org.apache.activemq.ActiveMQSession;
import org.apache.activemq.command.ActiveMQMessage;

/** Acknowledgements, redelivery and dead letters. */
class Acks extends Scenario {
    private void consumeAll(String options, int mode) throws Exception {
        fill(queue, 50);
        var c = connect("jms.prefetchPolicy.all=10&" + options);
        var consumer = session(c, mode).createConsumer(queue);
        var last = expect(consumer, numbers(50));
        if (mode == CLIENT) last.acknowledge();
        consumer.close();
        c.close();
        expectLeft();
    }

    public void auto() throws Exception { consumeAll("", AUTO); }

    public void dupsOk() throws Exception { consumeAll("", Session.DUPS_OK_ACKNOWLEDGE); }

    public void optimized() throws Exception { consumeAll("jms.optimizeAcknowledge=true", AUTO); }

    public void synchronous() throws Exception { consumeAll("jms.sendAcksAsync=false", AUTO); }

    public void clientBeyondPrefetch() throws Exception { consumeAll("", CLIENT); }

    public void client() throws Exception {
        send(queue, "a", "b", "c");
        var c = connect("");
        var consumer = session(c, CLIENT).createConsumer(queue);
        expect(consumer, "a", "b").acknowledge();
        expect(consumer, "c");
        c.close();
        var m = expect(consumer(queue), "c");
        equal(true, m.getJMSRedelivered());
        equal(2, m.getIntProperty("JMSXDeliveryCount"));
    }

    public void individual() throws Exception {
        send(queue, "a", "b", "c");
        var c = connect("");
        var consumer = session(c, ActiveMQSession.INDIVIDUAL_ACKNOWLEDGE).createConsumer(queue);
        expect(consumer, "a", "b").acknowledge();
        expect(consumer, "c");
        c.close();
        expectLeft("a", "c");
    }

    public void recover() throws Exception {
        send(queue, "a", "b");
        var c = connect(QUICK_REDELIVERY);
        var s = session(c, CLIENT);
        var consumer = s.createConsumer(queue);
        expect(consumer, "a", "b");
        s.recover();
        var m = expect(consumer, "a", "b");
        equal(true, m.getJMSRedelivered());
        m.acknowledge();
        c.close();
        expectLeft();
    }

    public void unseenAreNotRedelivered() throws Exception {
        send(queue, "seen", "unseen");
        var s = session("", CLIENT);
        var consumer = (ActiveMQMessageConsumer) s.createConsumer(queue);
        expect(consumer, "seen");
        await("the prefetch", () -> consumer.getMessageSize() == 1);
        s.close();
        var next = consumer(queue);
        equal(true, expect(next, "seen").getJMSRedelivered());
        equal(false, expect(next, "unseen").getJMSRedelivered());
    }

    public void noneSeen() throws Exception {
        send(queue, "a");
        var consumer = (ActiveMQMessageConsumer) consumer(queue);
        await("the prefetch", () -> consumer.getMessageSize() == 1);
        consumer.close();
        equal(false, expect(consumer(queue), "a").getJMSRedelivered());
    }

    public void lostConnection() throws Exception {
        send(queue, "a");
        var c = connect("");
        expect(session(c, CLIENT).createConsumer(queue), "a");
        drop(c);
        equal(true, expect(consumer(queue), "a").getJMSRedelivered());
    }

    public void deadLetter() throws Exception {
        var sent = send(queue, "poison", m -> m.setJMSCorrelationID("c"));
        var s = session(QUICK_REDELIVERY + "&jms.redeliveryPolicy.maximumRedeliveries=2", TRANSACTED);
        var consumer = s.createConsumer(queue);
        for (int count = 1; count <= 3; count++) {
            equal(count, expect(consumer, "poison").getIntProperty("JMSXDeliveryCount"));
            s.rollback();
        }
        var dead = (ActiveMQMessage) expect(deadLetters(), "poison");
        var cause = dead.getStringProperty("dlqDeliveryFailureCause");
        check(cause != null && cause.contains("RedeliveryPolicy"), "the cause is " + cause);
        equal(queue, dead.getOriginalDestination());
        equal(session.createQueue("ActiveMQ.DLQ"), dead.getJMSDestination());
        equal(sent.getJMSMessageID(), dead.getJMSMessageID());
        equal("c", dead.getJMSCorrelationID());
        expectNoMore(consumer, queue);
    }

    public void failingListener() throws Exception {
        send(queue, "transient", m -> m.setJMSDeliveryMode(DeliveryMode.NON_PERSISTENT));
        send(queue, "persistent");
        var calls = new LinkedBlockingQueue<Message>();
        session(QUICK_REDELIVERY + "&jms.redeliveryPolicy.maximumRedeliveries=1", AUTO).createConsumer(queue).setMessageListener(m -> {
            calls.add(m);
            throw new RuntimeException("expected by the scenario");
        });
        expect(deadLetters(), "persistent"); // the transient message is dropped
        equal(4, calls.size());
    }
}
