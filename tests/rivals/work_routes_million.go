// W19: a million MQTT devices with persistent sessions send readings to Kafka by the direct route, and every tenth
// gets a command from it. An edge and a voter are killed amid the second readings. It has W11's figures, and these:
//
//	returned          devices that connected again; those of the killed edge must, and no other may be closed
//	unsubscribed      devices that came back to find no session
//	redelivered       commands that such a device got again, which QoS 1 allows
//	lost, copies      acknowledged readings that Kafka lacks, and those that it has more than once

package main

import (
	"encoding/binary"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
)

const (
	devicesWork    = "W19"
	readingsSignal = syscall.SIGUSR1 // It tells a process of devices to send their next readings.
)

var readingSteps = [...]int{1, 3} // The commands follow each.

func devicePayload(step, device int) []byte {
	head := fmt.Sprintf(`{"step":%d,"to":%d,"m":"`, step, device)
	return []byte(head + strings.Repeat("x", deviceBytes-len(head)-2) + `"}`)
}

// ---- in a process of devices ----

type devices struct {
	*millionClients
	edges   []string // the process's own comes first
	conns   []*Conn
	turns   []uint8 // how often each device has lost its connection
	reading int     // the step of the last readings, or 0
	signals atomic.Int32
}

func (d *devices) number(c *Conn) int { return d.firstUser + c.idx }

func (d *devices) has(c *Conn, step int) bool { return d.completed[c.idx]&(1<<step) != 0 }

func (d *devices) sendReading(c *Conn) {
	if d.reading == 0 || d.has(c, d.reading) {
		return
	}
	data := devicePayload(d.reading, d.number(c))
	packet := publishPacket(mqttQoS1, readingsOf(strconv.Itoa(d.number(c))), data)
	binary.BigEndian.PutUint16(packet[len(packet)-len(data)-2:], uint16(d.reading))
	d.engine.send(c, packet)
}

func (d *devices) takeConnAck(c *Conn, body []byte) {
	const sessionPresent = 1
	d.conns[c.idx] = c
	if !d.has(c, 0) {
		d.engine.send(c, subscribePacket(commandsOf(strconv.Itoa(d.number(c))), 1))
		return
	}
	if d.counts.Returned++; body[0] != sessionPresent {
		d.counts.Unsubscribed++
	}
	d.sendReading(c)
}

// takeAck gets 0 for the SUBACK, and the step as the packet identifier of a PUBACK.
func (d *devices) takeAck(c *Conn, step uint32, ok bool, _ []byte) {
	switch {
	case !ok:
		d.engine.lost(c, "the subscription was refused")
	case d.has(c, int(step)):
		d.counts.Repeated++
	default:
		d.completeStep(c, uint64(step))
	}
	if len(c.out) == 0 {
		c.out = nil // A million such buffers would take the servers' memory.
	}
}

func (d *devices) takeCommand(c *Conn, data []byte) {
	step := int(numberAfter(data, `"step":`))
	switch {
	case int(numberAfter(data, `"to":`)) != d.number(c) || !slices.Contains(readingSteps[:], step-1):
		d.counts.Misplaced++
	case !d.has(c, step):
		d.completeStep(c, uint64(step))
	case d.turns[c.idx] > 0:
		d.counts.Redelivered++
	default:
		d.counts.Repeated++
	}
}

// connectAgain spreads the devices over the other edges.
func (d *devices) connectAgain(c *Conn, _ string) {
	if d.conns[c.idx] == c {
		d.counts.Closed++
	} else {
		d.counts.Retries++
	}
	d.counts.Why = d.engine.why
	d.turns[c.idx]++
	edge := d.edges[1+(c.idx+int(d.turns[c.idx]))%(len(d.edges)-1)]
	d.retries = append(d.retries, func() { d.engine.dial(c.idx, &System{proto: MQTT}, edge, Sub{}) })
}

// becomeDevices makes devices of the clients of a process.
func (m *millionClients) becomeDevices(edges []string) {
	e, count := m.engine, len(m.completed)
	d := &devices{millionClients: m, edges: edges, conns: make([]*Conn, count), turns: make([]uint8, count)}
	e.connectPacket = func(c *Conn) []byte { return connectPacket(0, deviceName(d.number(c))) }
	e.onReady, e.onReply, e.onPub, e.onClosed = d.takeConnAck, d.takeAck, d.takeCommand, d.connectAgain
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, readingsSignal)
	go func() {
		for range signals {
			d.signals.Add(1)
			e.timerAt(now())
		}
	}()
	report := e.onTimer
	e.onTimer = func() {
		report()
		if n := d.signals.Load(); n > 0 && readingSteps[n-1] != d.reading {
			d.reading = readingSteps[n-1]
			for _, c := range d.conns {
				if c.state == stateReady {
					d.sendReading(c)
				}
			}
		}
	}
}

// ---- in the parent ----

func (m *millionRun) askForReadings(*Row) {
	for _, p := range m.processes {
		must(p.cmd.Process.Signal(readingsSignal))
	}
}

// killAmidReadings waits for an edge that has acknowledged some of its readings, but not all.
func (m *millionRun) killAmidReadings(r *Row, step int) {
	i := slices.IndexFunc(m.processes, func(p *ClientProcess) bool {
		acked := p.counts.Load().Completed[step]
		return acked > 0 && acked < p.count/2
	})
	if len(m.victims) > 0 || i < 0 && m.counts().Completed[step] < m.clients {
		return
	}
	i = max(i, 0) // Few devices can be done between two looks.
	m.displaced = m.processes[i].count
	m.kill(m.edges[i])
	m.kill(m.logs.holderOf("commands"))
	r.text("killed", strings.Join(m.logs.killed, ","))
}

func (m *millionRun) deviceSteps(broker *Broker) []Step {
	commanded := m.clients / commandedEvery
	commands := func(step int) func(*Row) {
		return func(*Row) {
			broker.produceCommands(commanded, func(i int) (string, []byte) {
				device := (i + 1) * commandedEvery
				return strconv.Itoa(device), devicePayload(step, device)
			})
		}
	}
	return []Step{
		{name: "connect", clients: m.clients},
		{name: "readings", clients: m.clients, begin: m.askForReadings},
		{name: "commands", clients: commanded, begin: commands(2)},
		{name: "kill amid readings", clients: m.clients, begin: m.askForReadings,
			meanwhile: func(r *Row) { m.killAmidReadings(r, 3) }},
		{name: "commands again", clients: commanded, begin: commands(4)},
	}
}

// checkReadings fails the row unless Kafka has both readings of every device, under its key.
func checkReadings(r *Row, broker *Broker, devices int) {
	seen := make([]uint8, firstMillionUser+devices)
	first, copies := 0, 0
	err := broker.forEachReading(func(key, value []byte) {
		device, step := int(leadingNumber(key)), int(numberAfter(value, `"step":`))
		switch {
		case device >= len(seen) || string(value) != string(devicePayload(step, device)):
			r.fail("the key %s has the record %s", key, value)
		case seen[device]&(1<<step) != 0:
			copies++
		default:
			seen[device] |= 1 << step
			first++
		}
	})
	lost := len(readingSteps)*devices - first
	if r.count("lost", lost).count("copies", copies); lost != 0 || err != nil {
		r.fail("Kafka lacks %d readings (%v)", lost, err)
	}
}

func workMillionDevices() {
	if !wanted(&System{name: "dunlin3"}) {
		return
	}
	broker := startBroker()
	defer broker.stop()
	m := startMillion(devicesWork, millionSize(), func(edges int) *System {
		return Dunlin{voters: 3, edges: edges, key: true, workers: 1, million: true, mqtt: true, kafka: broker.addr,
			routes: Routes{"to_kafka": toKafka(true), "from_kafka": fromKafka()}}.system()
	})
	finished := m.runSteps(m.deviceSteps(broker))
	m.stop()
	if finished {
		checkReadings(m.rows[len(m.rows)-1], broker, m.clients)
	}
	for _, r := range m.rows {
		emit(r)
	}
}
