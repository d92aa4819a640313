import static java.nio.charset.StandardCharsets.UTF_8;

import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.lease.LeaseKeepAliveResponse;
import io.etcd.jetcd.options.PutOption;
import io.etcd.jetcd.options.WatchOption;
import io.etcd.jetcd.support.Observers;
import java.io.File;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.ConcurrentHashMap;

/** Speaks the protocol of ../program.ts with jetcd. */
public class Main {
  static final Map<String, Client> clients = new ConcurrentHashMap<>();

  static void say(String key, String text) {
    System.out.println(key + " " + text.replace('\n', ' '));
  }

  static Client connect(String url) throws Exception {
    var builder = Client.builder().endpoints(url).retryMaxAttempts(100);
    if (url.startsWith("https:")) {
      builder.authority("localhost");
      builder.sslContext(tls -> tls.trustManager(new File("ca.pem")).keyManager(new File("app.crt"), new File("app.key")));
    }
    return builder.build();
  }

  static long lease(Client client, String key, String ttl) throws Exception {
    long id = client.getLeaseClient().grant(Long.parseLong(ttl)).get().getID();
    var observer = Observers.<LeaseKeepAliveResponse>builder()
        .onError(error -> say(key, "warned " + error))
        .onCompleted(() -> say(key, "failed the keep-alive has ended"));
    client.getLeaseClient().keepAlive(id, observer.build());
    return id;
  }

  static void obey(String key, String verb, String argument) throws Exception {
    if (verb.equals("connect")) clients.put(key, connect(argument));
    var client = clients.get(key.split("/")[0]);
    var bytes = ByteSequence.from(key, UTF_8);
    switch (verb) {
      case "watch" -> client.getWatchClient().watch(
          bytes,
          WatchOption.builder().withCreateNotify(true).build(),
          response -> say(key, response.getEvents().isEmpty() ? "ok" : "changed"),
          error -> say(key, "warned " + error),
          () -> say(key, "failed the watch has ended"));
      case "lease" -> {
        var option = PutOption.builder().withLeaseId(lease(client, key, argument)).build();
        client.getKVClient().put(bytes, ByteSequence.EMPTY, option).get();
        say(key, "ok");
      }
      case "lock" -> {
        client.getLockClient().lock(bytes, lease(client, key, argument)).get();
        say(key, "ok");
      }
      default -> {
        var header = client.getKVClient().put(bytes, ByteSequence.EMPTY).get().getHeader();
        say(key, "ok " + Long.toUnsignedString(header.getMemberId()));
      }
    }
  }

  public static void main(String[] arguments) {
    for (var lines = new Scanner(System.in); lines.hasNextLine(); ) {
      var words = lines.nextLine().split(" ", -1);
      new Thread(() -> {
        try {
          obey(words[0], words[1], words[2]);
        } catch (Exception error) {
          say(words[0], "failed " + error);
        }
      }).start();
    }
  }
}
