package fencepost;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.function.Consumer;

/**
 * A library's client for one run. It implements either {@link #lock} or {@link #campaign}.
 *
 * <p>An exception from any operation becomes the outcome {@code info}.
 */
public interface Client {
    /** Returns the library's name and version. */
    String library();

    /** Returns the optional fields of the response to {@code setup}, such as {@code check} and {@code renews}. */
    Map<String, Boolean> features();

    /** Creates a lock object. It is called once for each name, and all threads share the result. */
    default Lock lock(String name) {
        throw new UnsupportedOperationException("lock");
    }

    /** Starts competing, and passes each change of leadership to {@code leading}. Closing the result resigns. */
    default AutoCloseable campaign(String name, Consumer<Boolean> leading) throws Exception {
        throw new UnsupportedOperationException("campaign");
    }

    /** Stops the client's threads and connections. It runs in the background, and the server may be gone. */
    void close() throws Exception;

    /** Returns the version that Maven recorded in a jar on the class path. */
    static String version(String groupId, String artifactId) {
        var properties = new Properties();
        String path = "/META-INF/maven/" + groupId + "/" + artifactId + "/pom.properties";
        try (InputStream stream = Client.class.getResourceAsStream(path)) {
            if (stream != null) {
                properties.load(stream);
            }
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
        return properties.getProperty("version", "unknown");
    }

    /** The constructor of a client. */
    @FunctionalInterface
    interface Factory {
        /** Connects to the endpoints of {@code setup}. */
        Client connect(Setup setup) throws Exception;
    }

    /** The fields of a {@code setup} request. */
    record Setup(String server, List<URI> endpoints, int client, String lock, Duration lease, Duration retry) { }

    /** A named lock. Its methods run on the request's thread, and return {@code false} for the outcome {@code fail}. */
    interface Lock {
        /** Tries to acquire the lock for up to {@code wait}. */
        boolean acquire(Duration wait) throws Exception;

        /** Returns the fencing token of this thread's latest grant, or {@code null} if the library has none. */
        default Long token() {
            return null;
        }

        /** Returns the granted lease, or {@code null} if it is the requested one. */
        default Duration lease() {
            return null;
        }

        /** Returns whether the library considers the lock held. */
        default boolean check() throws Exception {
            throw new UnsupportedOperationException("check");
        }

        /** Extends the held lock so that at least {@code lease} remains. */
        default boolean extend(Duration lease) throws Exception {
            throw new UnsupportedOperationException("extend");
        }

        /** Releases one grant. */
        boolean release() throws Exception;
    }
}
