// Paho for Go as a device uses it; ../../mqtt/mqtt_sdks.mjs says what it must do.
package main

import (
	"log"
	"os"
	"time"

	mqtt "github.com/eclipse/paho.mqtt.golang"
)

func must(token mqtt.Token) {
	if token.Wait(); token.Error() != nil {
		log.Fatal(token.Error())
	}
}

func main() {
	topic, password := os.Args[1], os.Args[2]
	options := mqtt.NewClientOptions().SetClientID(topic).SetUsername("anna").SetPassword(password)
	for _, port := range os.Args[3:] {
		options.AddBroker("tcp://127.0.0.1:" + port)
	}
	options.SetCleanSession(false).SetWill(topic+"/state", "offline", 1, false).SetMaxReconnectInterval(time.Second)
	options.SetOrderMatters(false) // Paho demands this of a handler that publishes.
	// This handler runs while Paho repeats its stored messages, so with QoS 1 it could send this one twice.
	options.SetOnConnectHandler(func(client mqtt.Client) { client.Publish(topic+"/state", 0, false, "online") })
	options.SetDefaultPublishHandler(func(client mqtt.Client, message mqtt.Message) {
		text := string(message.Payload())
		if message.Retained() {
			text += " retained"
		}
		client.Publish(topic+"/out", text[0]-'0', false, text)
	})
	client := mqtt.NewClient(options)
	must(client.Connect())
	must(client.Subscribe(topic+"/in", 1, nil))
	select {}
}
