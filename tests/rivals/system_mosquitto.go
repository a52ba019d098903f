// The setup of Mosquitto.

package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
)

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

// mosquittoWithForwarder adds reference/forwarder.c, which may have as many messages in flight as all devices.
func mosquittoWithForwarder(route, broker string) *System {
	s := mosquitto()
	s.name += "+forwarder"
	for path := range s.files {
		s.files[path] += fmt.Sprintf("max_inflight_messages %d\n", routeDevices)
	}
	s.servers[0].needed = s.servers[0].ready
	log := s.file("forwarder.log", "")
	s.add("forwarder", func() bool {
		text, _ := os.ReadFile(log)
		return bytes.Contains(text, []byte("ready\n"))
	}, filepath.Join(filepath.Dir(os.Args[0]), "forwarder"), route, fmt.Sprint(portMosquitto), broker)
	return s
}
