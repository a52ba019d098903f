// W17: a fleet of MQTT devices connects to all edges at once. It is the first step of W11, and has the same figures.
//
// Each device logs in as its own user, with a retained will, and every other one has a persistent session. After
// CONNACK it subscribes to its commands and publishes a retained "online", both with QoS 1. It has completed the
// step when both are acknowledged.

package main

import (
	"cmp"
	"fmt"
	"strings"
	"time"
)

const (
	fleetWork     = "W17"
	fleetDevices  = 100_000
	fleetObserver = "office"
)

func fleetSize() int { return cmp.Or(options.clients, fleetDevices) }

func passwordOf(user string) string { return "password-of-" + user }

func deviceName(number int) string { return fmt.Sprintf("device%d", number) }

// fleetUsers returns the text of mqtt.users_file.
func fleetUsers() string {
	const acl = `{publish: ["status/{user}"], subscribe: ["commands/{user}/#"]}`
	var text strings.Builder
	fmt.Fprintf(&text, "%s: {password: %s, acl: {subscribe: [status/+]}}\n", fleetObserver, passwordOf(fleetObserver))
	for i := range fleetSize() {
		name := deviceName(firstMillionUser + i)
		fmt.Fprintf(&text, "%s: {password: %s, acl: %s}\n", name, passwordOf(name), acl)
	}
	return text.String()
}

// becomeFleet makes devices of the clients of a process.
func (m *millionClients) becomeFleet() {
	e := m.engine
	e.connectPacket = func(c *Conn) []byte {
		name, flags := deviceName(m.firstUser+c.idx), byte(mqttLogin|mqttRetainedWill)
		if c.idx%2 == 0 {
			flags |= mqttCleanSession
		}
		return connectPacket(flags, name, "status/"+name, "offline", name, passwordOf(name))
	}
	e.onReady = func(c *Conn, _ []byte) {
		name := deviceName(m.firstUser + c.idx)
		e.send(c, subscribePacket("commands/"+name+"/#", 1))
		e.send(c, publishPacket(mqttQoS1|mqttRetain, "status/"+name, []byte("online")))
	}
}

// checkOnline fails the row unless a new subscriber gets the retained "online" of every device.
func checkOnline(r *Row, s *System, devices int) {
	e := newEngine()
	defer e.destroy()
	online := 0
	e.connectPacket = func(*Conn) []byte {
		return connectPacket(mqttLogin|mqttCleanSession, fleetObserver, fleetObserver, passwordOf(fleetObserver))
	}
	e.onPub = func(_ *Conn, data []byte) {
		if string(data) == "online" {
			online++
		}
	}
	e.dial(0, s, s.addrs[0], Sub{Channel: "status/+"})
	e.run(time.Minute, func() bool { return e.pubs >= uint64(devices) || e.closed > 0 })
	if r.count("online", online); online != devices {
		r.fail("%d of %d devices are online (%s)", online, devices, e.why)
	}
}

func workFleet() {
	if !wanted(&System{name: "dunlin3"}) {
		return
	}
	dunlin := func(edges int) *System {
		return Dunlin{voters: 3, edges: edges, key: true, sync: "always", mqtt: true, fleet: true}.system()
	}
	m := startMillion(fleetWork, fleetSize(), dunlin)
	defer m.stop()
	if m.runSteps([]Step{{name: "subscribe", clients: m.clients}}) {
		checkOnline(m.rows[0], m.system, m.clients)
	}
	// The name leaves out the number of edges, which depends on the machine, so that targets.py finds the row.
	emit(m.rows[0].text("system", "dunlin3+edges+key always"))
}
