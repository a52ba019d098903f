// The setup of Mosquitto.

package main

import "fmt"

const portMosquitto = portReference + 50

// mosquitto is one broker that keeps its messages in memory. With its default limit on a client's
// queue, it would drop most of them. It must not change its user, or it would outlive this program.
func mosquitto() *System {
	addr := loopback(portMosquitto)
	s := &System{name: "mosquitto", proto: MQTT, addrs: []string{addr}}
	settings := fmt.Sprintf("listener %d 127.0.0.1\nallow_anonymous true\nmax_queued_messages 0\nuser root\n",
		portMosquitto)
	s.add("mosquitto", acceptsTCP(addr), "mosquitto", "-c", s.file("mosquitto.conf", settings))
	return s
}
