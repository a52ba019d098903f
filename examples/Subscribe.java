// Prints the messages of the channel "news". The SDK reconnects and recovers by itself.
import static java.nio.charset.StandardCharsets.UTF_8;

import io.github.centrifugal.centrifuge.*;

class News extends SubscriptionEventListener {
    @Override
    public void onSubscribed(Subscription sub, SubscribedEvent event) {
        boolean lost = event.wasRecovering() && !event.getRecovered();
        IO.println(lost ? "messages are lost" : "subscribed");
    }

    @Override
    public void onPublication(Subscription sub, PublicationEvent event) {
        IO.println(event.getOffset() + " " + new String(event.getData(), UTF_8));
    }
}

void main() throws Exception {
    String url = System.getenv().getOrDefault("URL", "ws://127.0.0.1:8000/connection/websocket");
    Options options = new Options();
    options.setToken(System.getenv().getOrDefault("TOKEN", ""));
    Client client = new Client(url, options, new EventListener() {});
    client.newSubscription("news", new News()).subscribe();
    client.connect();
}
