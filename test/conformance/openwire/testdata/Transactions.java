import javax.jms.*;
import javax.transaction.xa.*;
import org.apache.activemq.ActiveMQXAConnectionFactory;
import org.apache.activemq.command.XATransactionId;

/** Transacted sessions. */
class Transactions extends Scenario {
    public void commitSends() throws Exception {
        var s = session("", TRANSACTED);
        MessageConsumer consumer = consumer(queue), subscriber = consumer(topic);
        send(s, queue, "a", "b");
        send(s, topic, "c");
        expectNoMore(consumer, queue);
        expectNoMore(subscriber, topic);
        s.commit();
        expect(consumer, "a", "b");
        expect(subscriber, "c");
    }

    public void rollbackSends() throws Exception {
        var s = session("", TRANSACTED);
        send(s, queue, "dropped");
        s.rollback();
        send(s, queue, "kept");
        s.commit();
        s.commit();
        expectLeft("kept");
    }

    public void sendAndReceive() throws Exception {
        var out = session.createQueue(name + ".out");
        send(queue, "in");
        var s = session(QUICK_REDELIVERY, TRANSACTED);
        var consumer = s.createConsumer(queue);
        expect(consumer, "in");
        send(s, out, "first");
        s.rollback();
        equal(true, expect(consumer, "in").getJMSRedelivered());
        send(s, out, "second");
        s.commit();
        s.close();
        expect(consumer(out), "second");
        expectLeft();
    }

    public void closeRollsBack() throws Exception {
        send(queue, "a");
        var c = connect("");
        var s = session(c, TRANSACTED);
        expect(s.createConsumer(queue), "a");
        send(s, queue, "dropped");
        c.close();
        expectLeft("a");
    }

    public void consumerClosedBeforeCommit() throws Exception {
        send(queue, "a", "b");
        var s = session("", TRANSACTED);
        var consumer = s.createConsumer(queue);
        expect(consumer, "a");
        consumer.close();
        s.commit();
        s.close();
        expectLeft("b");
    }

    public void beyondPrefetch() throws Exception {
        fill(queue, 50);
        var s = session(QUICK_REDELIVERY + "&jms.prefetchPolicy.all=5", TRANSACTED);
        var consumer = s.createConsumer(queue);
        expect(consumer, numbers(50));
        s.rollback();
        expect(consumer, numbers(50));
        s.commit();
        s.close();
        expectLeft();
    }

    public void sessionsAreIndependent() throws Exception {
        Session first = session(connection, TRANSACTED), second = session(connection, TRANSACTED);
        send(first, queue, "dropped");
        send(second, queue, "kept");
        second.commit();
        first.rollback();
        expectLeft("kept");
    }

    @TurnstoneOnly
    public void xaIsRefused() throws Exception {
        var c = new ActiveMQXAConnectionFactory("guest", "guest", url("")).createXAConnection();
        var resource = c.createXASession().getXAResource();
        var id = new XATransactionId();
        id.setGlobalTransactionId(name.getBytes());
        id.setBranchQualifier(new byte[] {1});
        var e = fails(XAException.class, () -> {
            resource.start(id, XAResource.TMNOFLAGS);
            resource.end(id, XAResource.TMSUCCESS);
            resource.commit(id, true);
        });
        check(String.valueOf(e.getMessage()).contains("XA"), "the message does not name XA: " + e);
        c.close();
    }
}
