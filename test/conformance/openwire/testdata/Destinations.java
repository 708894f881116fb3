import javax.jms.*;
import org.apache.activemq.command.ActiveMQDestination;
import org.apache.activemq.command.ActiveMQTempDestination;

/** Temporary, virtual, wildcard and composite destinations. */
class Destinations extends Scenario {
    private Queue queue(String suffix) throws JMSException { return session.createQueue(name + suffix); }

    private Topic topic(String suffix) throws JMSException { return session.createTopic(name + suffix); }

    private void requestAndReply(Destination temporary) throws Exception {
        var replies = consumer(temporary);
        var id = send(queue, "request", m -> m.setJMSReplyTo(temporary)).getJMSMessageID();
        var c = connect("");
        var s = session(c, AUTO);
        var request = expect(s.createConsumer(queue), "request");
        equal(temporary, request.getJMSReplyTo());
        await("the advisory", () -> !c.isDeleted((ActiveMQDestination) temporary));
        var reply = text("reply");
        reply.setJMSCorrelationID(request.getJMSMessageID());
        s.createProducer(request.getJMSReplyTo()).send(reply);
        reply = expect(replies, "reply");
        equal(id, reply.getJMSCorrelationID());
        equal(temporary, reply.getJMSDestination());
        fails(InvalidDestinationException.class, () -> s.createConsumer(temporary));
    }

    public void temporaryQueue() throws Exception { requestAndReply(session.createTemporaryQueue()); }

    public void temporaryTopic() throws Exception { requestAndReply(session.createTemporaryTopic()); }

    /** The client refuses a reply unless the advisory of the temporary queue has come before the request. */
    public void advisoryPrecedesRequest() throws Exception {
        var server = session("", AUTO);
        var requests = server.createConsumer(queue);
        for (var number : numbers(20)) {
            var temporary = session.createTemporaryQueue();
            send(queue, number, m -> m.setJMSReplyTo(temporary));
            send(server, expect(requests, number).getJMSReplyTo(), number);
            expect(consumer(temporary), number);
        }
    }

    public void temporaryQueueKeepsMessages() throws Exception {
        var temporary = session.createTemporaryQueue();
        consumer(temporary).close();
        send(session("jms.watchTopicAdvisories=false", AUTO), temporary, "a");
        expect(consumer(temporary), "a");
    }

    public void temporaryDeleted() throws Exception {
        var other = connect("");
        for (var d : new Destination[] {session.createTemporaryQueue(), session.createTemporaryTopic()}) {
            var temporary = (ActiveMQTempDestination) d;
            session(other, AUTO).createProducer(temporary);
            await("the advisory of the creation", () -> !other.isDeleted(temporary));
            var c = consumer(temporary);
            fails(JMSException.class, temporary::delete);
            c.close();
            temporary.delete();
            await("the advisory of the deletion", () -> other.isDeleted(temporary));
            fails(InvalidDestinationException.class, () -> session(other, AUTO).createProducer(null).send(temporary, text("a")));
            fails(JMSException.class, () -> send(session(other, AUTO), temporary, "a"));
        }
    }

    public void temporaryEndsWithConnection() throws Exception {
        var owner = connect("");
        var temporary = (ActiveMQDestination) session(owner, AUTO).createTemporaryQueue();
        session.createProducer(null);
        await("the advisory of the creation", () -> !connection.isDeleted(temporary));
        drop(owner);
        await("the advisory of the deletion", () -> connection.isDeleted(temporary));
    }

    public void virtualTopic() throws Exception {
        var virtual = session.createTopic("VirtualTopic." + name);
        Queue a = session.createQueue("Consumer.A.VirtualTopic." + name), b = session.createQueue("Consumer.B.VirtualTopic." + name);
        send(virtual, "before");
        MessageConsumer online = consumer(a), subscriber = consumer(virtual);
        consumer(b).close();
        send(virtual, "a", "b");
        expect(online, "a", "b");
        expect(subscriber, "a", "b");
        expect(consumer(b), "a", "b");
    }

    public void topicWildcards() throws Exception {
        MessageConsumer one = consumer(topic(".*.x")), rest = consumer(topic(".a.>"));
        for (var suffix : new String[] {".a", ".a.x", ".a.b.x", ".b.x", ".b", ".a.x"}) send(topic(suffix), suffix);
        expect(one, ".a.x", ".b.x", ".a.x");
        equal(topic(".a.x"), expect(rest, ".a", ".a.x", ".a.b.x", ".a.x").getJMSDestination());
    }

    public void queueWildcards() throws Exception {
        send(queue(".a"), "existing");
        send(queue(".a.b"), "deep");
        var one = consumer(queue(".*"));
        equal(queue(".a"), expect(one, "existing").getJMSDestination());
        send(queue(".b"), "new");
        expect(one, "new");
        expect(consumer(queue(".>")), "deep");
    }

    public void compositeSend() throws Exception {
        var subscriber = consumer(topic);
        send(queue(".a," + name + ".b,topic://" + name), "all");
        equal(queue(".a"), expect(consumer(queue(".a")), "all").getJMSDestination());
        expect(consumer(queue(".b")), "all");
        expect(subscriber, "all");
    }

    public void compositeQueues() throws Exception {
        var c = consumer(queue(".a," + name + ".b"));
        send(queue(".a"), "a");
        send(queue(".b"), "b");
        expectInAnyOrder(c, "a", "b");
        c.close();
        expectNoMore(consumer(queue(".a")), queue(".a"));
    }

    public void compositeTopics() throws Exception {
        var c = consumer(topic(".a," + name + ".b"));
        send(topic(".a"), "a");
        send(topic(".b"), "b");
        expectInAnyOrder(c, "a", "b");
    }

    public void destroy() throws Exception {
        send(queue, "dropped");
        connection.destroyDestination((ActiveMQDestination) queue);
        expectLeft();
    }

    public void destroyInUse() throws Exception {
        var c = consumer(queue);
        fails(JMSException.class, () -> connection.destroyDestination((ActiveMQDestination) queue));
        expectNoMore(c, queue);
    }
}
