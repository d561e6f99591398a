import java.net.NetworkInterface;
import java.nio.file.*;
import java.util.Collections;

// Report IN OUT copies a file, and adds what Java finds out about its container.
public class Report {
    public static void main(String[] args) throws Exception {
        var text = new StringBuilder(Files.readString(Path.of(args[0])));
        for (var each : Collections.list(NetworkInterface.getNetworkInterfaces())) {
            text.append(each.getName()).append(' ').append(each.isUp()).append('\n');
        }
        try (var watcher = FileSystems.getDefault().newWatchService()) {
            Path.of("/tmp").register(watcher, StandardWatchEventKinds.ENTRY_CREATE);
            Files.createFile(Path.of("/tmp/new"));
            text.append(watcher.take().pollEvents().get(0).context()).append('\n');
        }
        var version = new ProcessBuilder("java", "-version").start();
        text.append(new String(version.getErrorStream().readAllBytes()));
        Files.writeString(Path.of(args[1]), text);
    }
}
