import javax.jms.*;

/** Topics and durable subscriptions. */
class Topics extends Scenario {
    private Connection client;

    /** Ends the previous connection with the scenario's client id, and returns a session of a new one. */
    private Session reconnect(int mode) throws JMSException {
        if (client != null) client.close();
        client = connect("jms.clientID=" + name);
        return session(client, mode);
    }

    public void fanOut() throws Exception {
        send(topic, "before");
        MessageConsumer first = consumer(topic), second = session("", AUTO).createConsumer(topic);
        send(topic, "a", "b");
        equal(topic, expect(first, "a", "b").getJMSDestination());
        expect(second, "a", "b");
        expectLeft(); // the queue of the same name
    }

    public void beyondPrefetch() throws Exception {
        var c = session("jms.prefetchPolicy.all=4", AUTO).createConsumer(topic);
        fill(topic, 50);
        expect(c, numbers(50));
    }

    public void noLocal() throws Exception {
        var c = session.createConsumer(topic, null, true);
        send(session(connection, AUTO), topic, "local");
        send(session("", AUTO), topic, "remote");
        expect(c, "remote");
    }

    public void durableOffline() throws Exception {
        reconnect(AUTO).createDurableSubscriber(topic, "s");
        client.close();
        send(topic, "a", "b");
        equal(topic, expect(reconnect(AUTO).createDurableSubscriber(topic, "s"), "a", "b").getJMSDestination());
        expectNoMore(reconnect(AUTO).createDurableSubscriber(topic, "s"), topic);
    }

    public void durableRedelivery() throws Exception {
        var c = reconnect(CLIENT).createDurableSubscriber(topic, "s");
        send(topic, "a");
        expect(c, "a");
        equal(true, expect(reconnect(AUTO).createDurableSubscriber(topic, "s"), "a").getJMSRedelivered());
    }

    public void durableSelector() throws Exception {
        reconnect(AUTO).createDurableSubscriber(topic, "s", "n = 1", false).close();
        send(topic, "skipped");
        send(topic, "selected", m -> m.setIntProperty("n", 1));
        expect(reconnect(AUTO).createDurableSubscriber(topic, "s", "n = 1", false), "selected");
    }

    public void durableChangedSelector() throws Exception {
        reconnect(AUTO).createDurableSubscriber(topic, "s", "n = 1", false).close();
        send(topic, "old", m -> m.setIntProperty("n", 1));
        var c = reconnect(AUTO).createDurableSubscriber(topic, "s", "n > 0", false);
        send(topic, "new", m -> m.setIntProperty("n", 2));
        expect(c, "new");
    }

    public void durableChangedTopic() throws Exception {
        var other = session.createTopic(name + ".other");
        reconnect(AUTO).createDurableSubscriber(topic, "s").close();
        send(topic, "old");
        var c = reconnect(AUTO).createDurableSubscriber(other, "s");
        send(topic, "old");
        expectNoMore(c, other);
    }

    public void unsubscribe() throws Exception {
        var s = reconnect(AUTO);
        s.createDurableSubscriber(topic, "s").close();
        send(topic, "dropped");
        s.unsubscribe("s");
        fails(InvalidDestinationException.class, () -> s.unsubscribe("s"));
        expectNoMore(s.createDurableSubscriber(topic, "s"), topic);
    }

    public void durableInUse() throws Exception {
        var s = reconnect(AUTO);
        var c = s.createDurableSubscriber(topic, "s");
        fails(JMSException.class, () -> session(client, AUTO).createDurableSubscriber(topic, "s"));
        fails(JMSException.class, () -> s.unsubscribe("s"));
        expectNoMore(c, topic);
    }
}
