// HiveMQ's client as a device uses it; ../../mqtt/mqtt_sdks.mjs says what it must do.
import static java.nio.charset.StandardCharsets.UTF_8;

import com.hivemq.client.mqtt.MqttGlobalPublishFilter;
import com.hivemq.client.mqtt.datatypes.MqttQos;
import com.hivemq.client.mqtt.mqtt5.Mqtt5AsyncClient;
import com.hivemq.client.mqtt.mqtt5.Mqtt5Client;
import java.util.concurrent.TimeUnit;

public class MqttDevice {
    static Mqtt5AsyncClient client;

    static void publish(String topic, int qos, String text) {
        client.publishWith().topic(topic).qos(MqttQos.fromCode(qos)).payload(text.getBytes(UTF_8)).send();
    }

    public static void main(String[] args) throws Exception {
        String topic = args[0];
        client = Mqtt5Client.builder().identifier(topic).serverHost("127.0.0.1").serverPort(Integer.parseInt(args[2]))
            .simpleAuth().username("anna").password(args[1].getBytes(UTF_8)).applySimpleAuth()
            .willPublish().topic(topic + "/state").qos(MqttQos.AT_LEAST_ONCE).payload("offline".getBytes(UTF_8)).applyWillPublish()
            .addConnectedListener(context -> publish(topic + "/state", 1, "online"))
            .addDisconnectedListener(context -> {
                System.err.println(context.getCause());
                context.getReconnector().reconnect(true).resubscribeIfSessionExpired(false).delay(100, TimeUnit.MILLISECONDS)
                    .transportConfig().serverPort(Integer.parseInt(args[3])).applyTransportConfig();
            })
            .buildAsync();
        client.publishes(MqttGlobalPublishFilter.ALL, message -> {
            String text = new String(message.getPayloadAsBytes(), UTF_8) + (message.isRetain() ? " retained" : "");
            publish(topic + "/out", text.charAt(0) - '0', text);
        });
        client.connectWith().cleanStart(false).sessionExpiryInterval(600).send().get();
        client.subscribeWith().topicFilter(topic + "/in").qos(MqttQos.AT_LEAST_ONCE).send().get();
        Thread.currentThread().join();
    }
}
