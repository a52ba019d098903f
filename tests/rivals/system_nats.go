// The setups of NATS, with and without JetStream.

package main

import (
	"fmt"
	"path/filepath"
	"strings"
	"time"
)

// natsCore is one server with WebSocket clients. It keeps no history and acknowledges nothing.
func natsCore() *System { return natsSystem("nats1", 1, NatsWS, "") }

// jetStream is three servers with TCP clients. With a sync_interval, they keep streams in files.
func jetStream(name, syncInterval string) *System {
	return natsSystem(strings.TrimSpace("jetstream3 "+name), 3, NatsTCP, syncInterval)
}

// natsMQTT is three servers with MQTT clients. Its streams are always files, which it syncs at its default interval.
func natsMQTT() *System { return natsSystem("nats3", 3, MQTT, "") }

// servesMQTT connects, because the first client at a server makes it create or look up the streams.
func (s *System) servesMQTT(addr string) func() bool {
	return func() bool {
		e := newEngine()
		defer e.destroy()
		e.dial(0, s, addr, Sub{})
		e.run(10*time.Second, func() bool { return e.ready+e.closed > 0 })
		return e.ready > 0
	}
}

func natsSystem(name string, servers int, proto Proto, syncInterval string) *System {
	const websocket, route = portNats + 10, portNats + 20
	s := &System{name: name, proto: proto, streamsOnDisk: syncInterval != ""}
	var routes []string
	for i := range servers {
		routes = append(routes, "nats://"+loopback(route+i))
	}
	for i := range servers {
		server := fmt.Sprintf("js%d", i+1)
		store := fmt.Sprintf("store_dir: %q, max_mem: 4GB", s.dir(server))
		if s.streamsOnDisk {
			store += fmt.Sprintf(", sync_interval: %q", syncInterval)
		}
		settings := fmt.Sprintf("server_name: %s\nlisten: %s\nmax_connections: 100000\njetstream { %s }\n"+
			"websocket { listen: %q, no_tls: true }\n", server, loopback(portNats+i), store, loopback(websocket+i))
		if servers > 1 {
			settings += fmt.Sprintf("cluster { name: bench, listen: %s, routes: [%s] }\n",
				loopback(route+i), strings.Join(routes, ", "))
		}
		addr := loopback(portNats + i)
		s.natsURLs = append(s.natsURLs, "nats://"+addr)
		if proto == NatsWS {
			addr = loopback(websocket + i)
		}
		ready := acceptsTCP(addr)
		if proto == MQTT {
			addr = loopback(portMQTT + i)
			ready = s.servesMQTT(addr)
			// With the default ack_wait of 30 s, W16 would count a message as lost that is only late.
			settings += fmt.Sprintf("mqtt { listen: %q, stream_replicas: 3, consumer_replicas: 3, ack_wait: 5s }\n",
				addr)
		}
		s.addrs = append(s.addrs, addr)
		s.add(server, ready, filepath.Join(options.bin, "nats-server"), "-c", s.file(server+".conf", settings))
	}
	return s
}
