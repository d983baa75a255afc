package fencepost;

import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import java.io.BufferedReader;
import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;

/** The request loop of an adapter, as specified in docs/adapters.md. */
public final class Protocol {
    private static final int VERSION = 1;
    private static final PrintStream STDOUT = new PrintStream(new FileOutputStream(FileDescriptor.out));

    private final Client.Factory factory;
    private Run run;

    private Protocol(Client.Factory factory) {
        this.factory = factory;
    }

    /** Serves requests until stdin closes, then ends the process. */
    public static void serve(Client.Factory factory) {
        // Some logging back ends write to stdout.
        System.setOut(System.err);
        try (var stdin = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8))) {
            var protocol = new Protocol(factory);
            stdin.lines().forEach(line -> protocol.dispatch(JsonParser.parseString(line).getAsJsonObject()));
        } catch (IOException | RuntimeException error) {
            crash(error);
        }
        // Shutdown hooks could wait for a server that is gone.
        Runtime.getRuntime().halt(0);
    }

    private void dispatch(JsonObject request) {
        if ("setup".equals(request.get("op").getAsString())) {
            respond(request, this::setup);
        } else {
            run.submit(request);
        }
    }

    private boolean setup(JsonObject request, JsonObject response) throws Exception {
        if (run != null) {
            run.discard();
        }
        var setup = new Client.Setup(
                request.get("server").getAsString(),
                request.getAsJsonArray("endpoints").asList().stream()
                        .map(url -> URI.create(url.getAsString()))
                        .toList(),
                request.get("client").getAsInt(),
                request.get("lock").getAsString(),
                millis(request, "lease_ms"),
                millis(request, "retry_ms"));
        Client client = factory.connect(setup);
        run = new Run(client, setup.lock());
        response.addProperty("protocol", VERSION);
        response.addProperty("library", client.library());
        client.features().forEach(response::addProperty);
        return true;
    }

    private static void respond(JsonObject request, Handler handler) {
        var response = new JsonObject();
        response.add("id", request.get("id"));
        try {
            response.addProperty("outcome", handler.handle(request, response) ? "ok" : "fail");
        } catch (Exception error) {
            response.addProperty("outcome", "info");
            response.addProperty("error", error.toString());
        } catch (Error error) {
            // A missing class, for example, must not pass for a library that hangs.
            crash(error);
        }
        send(response);
    }

    private static void send(JsonObject message) {
        STDOUT.writeBytes((message + "\n").getBytes(StandardCharsets.UTF_8));
    }

    private static void crash(Throwable error) {
        error.printStackTrace();
        Runtime.getRuntime().halt(1);
    }

    private static Duration millis(JsonObject request, String field) {
        return Duration.ofMillis(request.get(field).getAsLong());
    }

    /** An operation, which may add fields to its response and returns whether it took effect. */
    private interface Handler {
        boolean handle(JsonObject request, JsonObject response) throws Exception;
    }

    /** The state between one {@code setup} and the next. */
    private static final class Run {
        private final Client client;
        private final String name;
        private final Map<Integer, ExecutorService> threads = new HashMap<>();
        private final Map<String, Client.Lock> locks = new ConcurrentHashMap<>();
        private volatile Events events = new Events();
        private volatile AutoCloseable campaign;

        Run(Client client, String name) {
            this.client = client;
            this.name = name;
            if (!client.features().getOrDefault("election", false)) {
                // Keeps class loading out of the first acquire, which is timed.
                locks.put(name, client.lock(name));
            }
        }

        void submit(JsonObject request) {
            int thread = request.has("thread") ? request.get("thread").getAsInt() : 0;
            threads.computeIfAbsent(thread, unused -> Executors.newSingleThreadExecutor())
                    .execute(() -> respond(request, this::handle));
        }

        void discard() {
            events.end();
            threads.values().forEach(ExecutorService::shutdownNow);
            new Thread(() -> {
                try {
                    client.close();
                } catch (Exception error) {
                    System.err.println("cannot close the previous client: " + error);
                }
            }).start();
        }

        private boolean handle(JsonObject request, JsonObject response) throws Exception {
            String op = request.get("op").getAsString();
            return switch (op) {
                case "acquire" -> acquire(lock(request), millis(request, "wait_ms"), response);
                case "check" -> lock(request).check();
                case "extend" -> lock(request).extend(millis(request, "lease_ms"));
                case "release" -> lock(request).release();
                case "campaign" -> campaign();
                case "resign" -> resign();
                case "ping" -> true;
                default -> throw new UnsupportedOperationException(op);
            };
        }

        private Client.Lock lock(JsonObject request) {
            return locks.computeIfAbsent(request.has("lock") ? request.get("lock").getAsString() : name, client::lock);
        }

        private static boolean acquire(Client.Lock lock, Duration wait, JsonObject response) throws Exception {
            if (!lock.acquire(wait)) {
                return false;
            }
            Duration lease = lock.lease();
            response.addProperty("token", lock.token());
            response.addProperty("lease_ms", lease == null ? null : lease.toMillis());
            return true;
        }

        private boolean campaign() throws Exception {
            events = new Events();
            campaign = client.campaign(name, events::report);
            return true;
        }

        private boolean resign() throws Exception {
            // An application stops the leader's work before it gives up the leadership.
            events.end();
            AutoCloseable previous = campaign;
            campaign = null;
            if (previous != null) {
                previous.close();
            }
            return true;
        }
    }

    /** The events of one campaign. Callbacks that arrive after its end are dropped. */
    private static final class Events {
        private boolean leading;
        private boolean ended;

        synchronized void report(boolean nowLeading) {
            if (!ended && leading != nowLeading) {
                leading = nowLeading;
                var event = new JsonObject();
                event.addProperty("event", leading ? "started" : "stopped");
                send(event);
            }
        }

        synchronized void end() {
            report(false);
            ended = true;
        }
    }
}
