// Producers and consumers of persistent messages on one queue, each with a connection of ActiveMQ's client in its default settings.
// Usage: Load.java ADDRESS QUEUE PRODUCERS CONSUMERS BYTES WINDOW TRANSACTION
//
// WINDOW bounds a producer's messages between send and receive. TRANSACTION is the number of messages of a commit, at both ends and with
// one consumer; with 0, each send waits for the broker and consumers acknowledge automatically.
//
// Once connected, it answers each line of input with the messages received and its CPU time in nanoseconds. At the end of input it waits
// for the messages in flight, and fails if any was lost, doubled or out of order.

import java.nio.ByteBuffer;
import java.util.*;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicLong;
import javax.jms.*;
import org.apache.activemq.ActiveMQConnectionFactory;

public class Load {
    static final long DRAIN_TIMEOUT_MILLIS = 10_000;
    static final AtomicLong sent = new AtomicLong(), received = new AtomicLong(), doubled = new AtomicLong(), late = new AtomicLong();
    static final List<Connection> connections = new ArrayList<>();
    static final List<Semaphore> windows = new ArrayList<>(); // by producer
    static final List<BitSet> arrived = new ArrayList<>(); // by producer; each is its own lock
    static int transaction;
    static volatile boolean halted;

    public static void main(String[] args) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, e) -> fail(e));
        int producers = Integer.parseInt(args[2]), consumers = Integer.parseInt(args[3]), bytes = Integer.parseInt(args[4]);
        transaction = Integer.parseInt(args[6]);
        var factory = new ActiveMQConnectionFactory("guest", "guest", "tcp://" + args[0]);
        var threads = new ArrayList<Thread>();
        for (int i = 0; i < producers; i++) {
            int id = i;
            var session = connect(factory);
            var producer = session.createProducer(session.createQueue(args[1]));
            windows.add(new Semaphore(Integer.parseInt(args[5])));
            arrived.add(new BitSet());
            threads.add(new Thread(() -> produce(session, producer, id, bytes)));
        }
        for (int i = 0; i < consumers; i++) {
            var session = connect(factory);
            var next = new int[producers];
            session.createConsumer(session.createQueue(args[1])).setMessageListener(m -> take(session, (BytesMessage) m, next));
        }
        threads.forEach(Thread::start);

        for (var input = new Scanner(System.in); input.hasNextLine(); input.nextLine()) {
            System.out.println(received + " " + ProcessHandle.current().info().totalCpuDuration().orElseThrow().toNanos());
        }

        halted = true;
        windows.forEach(w -> w.release(Math.max(transaction, 1)));
        for (var t : threads) t.join();
        long last = -1, since = 0;
        while (lost() > 0) {
            if (received.get() > last) {
                last = received.get();
                since = System.currentTimeMillis();
            } else if (System.currentTimeMillis() - since > DRAIN_TIMEOUT_MILLIS) {
                break;
            }
            Thread.sleep(10);
        }
        for (var c : connections) c.close();
        if (lost() != 0 || doubled.get() + late.get() > 0) {
            System.err.printf("of %s messages %d were lost, %s doubled, %s out of order%n", sent, lost(), doubled, late);
            System.exit(1);
        }
    }

    static long lost() {
        return sent.get() - (received.get() - doubled.get());
    }

    static Session connect(ActiveMQConnectionFactory factory) throws JMSException {
        var connection = factory.createConnection();
        connections.add(connection);
        connection.setExceptionListener(Load::fail);
        connection.start();
        return connection.createSession(transaction > 0, transaction > 0 ? Session.SESSION_TRANSACTED : Session.AUTO_ACKNOWLEDGE);
    }

    static void produce(Session session, MessageProducer producer, int id, int bytes) {
        int batch = Math.max(transaction, 1);
        var body = ByteBuffer.allocate(bytes).putInt(0, id);
        try {
            for (int number = 0; !halted; sent.addAndGet(batch)) {
                windows.get(id).acquire(batch);
                for (int i = 0; i < batch; i++) {
                    var message = session.createBytesMessage();
                    message.writeBytes(body.putInt(4, number++).array());
                    producer.send(message); // persistent by default
                }
                if (transaction > 0) session.commit();
            }
        } catch (JMSException | InterruptedException e) {
            fail(e);
        }
    }

    // next has, by producer, the number behind the newest message that this consumer got.
    static void take(Session session, BytesMessage message, int[] next) {
        try {
            int id = message.readInt(), number = message.readInt();
            var seen = arrived.get(id);
            synchronized (seen) {
                if (seen.get(number)) doubled.incrementAndGet();
                else if (number < next[id]) late.incrementAndGet();
                else next[id] = number + 1;
                seen.set(number);
            }
            if (transaction > 0 && (received.get() + 1) % transaction == 0) session.commit();
            received.incrementAndGet();
            windows.get(id).release();
        } catch (JMSException | RuntimeException e) {
            fail(e);
        }
    }

    static void fail(Throwable e) {
        e.printStackTrace();
        Runtime.getRuntime().halt(1);
    }
}
