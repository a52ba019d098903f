// W18: what a message of 200 bytes costs on each way between devices and Kafka.
//
// Each of 1,000 devices has one publish with QoS 1 in flight. A window is a fixed number of messages, and ends when
// the last has reached its goal, so that no system can put its work off. Nobody subscribes to the readings, and
// only one device in ten to its commands.
//
//	route                  websocket: to a Kafka channel; tree: no route; otherwise the route of that name
//	cpu_us                 processor time of all servers for a message, without the broker of Kafka
//	voters_us, edges_us    its two parts
//	kafka_us               the broker's time

package main

import (
	"errors"
	"fmt"
	"strconv"
	"time"
)

const (
	routesWork      = "W18"
	routeDevices    = 1000
	routeMessages   = 100_000 // in a window
	commandedEvery  = 10
	routeWindowTime = 2 * time.Minute
)

type routeRun struct {
	route   string
	system  *System
	broker  *Broker
	engine  *Engine
	devices []*Conn
	total   int // the messages of all windows so far
}

func (w *routeRun) connect() error {
	e := w.engine
	for i := range routeDevices {
		var sub Sub
		if w.route == "import" && i%commandedEvery == 0 {
			sub.Channel = commandsOf(strconv.Itoa(i))
		}
		w.devices = append(w.devices, e.dial(i, w.system, w.system.addrs[i%len(w.system.addrs)], sub))
		e.run(10*time.Second, func() bool { return len(w.devices)-e.ready < handshakesMax || e.closed > 0 })
	}
	if !e.run(20*time.Second, func() bool { return e.ready == routeDevices }) {
		return fmt.Errorf("%d devices connected (%s)", e.ready, e.why)
	}
	return nil
}

func (w *routeRun) sendReadings(n int) error {
	e, data := w.engine, payload(deviceBytes, false)
	messages := make([]Template, routeDevices)
	for i := range messages {
		channel := readingsOf(strconv.Itoa(i))
		if w.route == "websocket" {
			channel = fmt.Sprintf("%s:%d", readingsTopic, i)
		}
		messages[i] = template(w.system.proto, i, channel, data, true)
	}
	sent, acked := 0, 0
	var refusal error
	send := func(c *Conn) {
		if sent++; sent <= n {
			e.publish(c, &messages[c.idx], idFirst+1, 0)
		}
	}
	e.onReply = func(c *Conn, _ uint32, ok bool, line []byte) {
		if acked++; !ok {
			refusal = errors.New(string(line))
		}
		send(c)
	}
	for _, c := range w.devices {
		send(c)
	}
	e.run(routeWindowTime, func() bool { return acked == n || e.closed > 0 })
	if acked != n || refusal != nil {
		return errors.Join(fmt.Errorf("%d of %d publishes were answered (%s)", acked, n, e.why), refusal)
	}
	if w.route == "tree" {
		return nil
	}
	return waitFor("the last reading in Kafka", routeWindowTime, func() bool { return w.broker.readings() >= w.total })
}

func (w *routeRun) sendCommands(n int) error {
	e, data, wanted := w.engine, payload(deviceBytes, false), uint64(w.total/commandedEvery)
	produced := make(chan struct{})
	go func() {
		defer close(produced)
		w.broker.produceCommands(n, func(i int) (string, []byte) { return strconv.Itoa(i % routeDevices), data })
	}()
	e.run(routeWindowTime, func() bool { return e.pubs >= wanted || e.closed > 0 })
	<-produced
	if e.pubs != wanted {
		return fmt.Errorf("%d of %d commands arrived (%s)", e.pubs, wanted, e.why)
	}
	return nil
}

func (w *routeRun) measure() *Row {
	n := max(1, int(scaled(routeMessages/routeDevices))) * routeDevices
	r := row(routesWork).text("system", w.system.name).text("route", w.route)
	pids, voters := w.system.pids(), len(w.system.voterAddrs)
	before, brokerBefore := sampleUsage(pids), processCPU(w.broker.pid)
	send := w.sendReadings
	if w.route == "import" {
		send = w.sendCommands
	}
	w.total += n
	if err := send(n); err != nil {
		return r.fail("%v", err)
	}
	u, brokerSeconds := usageSince(before, pids), processCPU(w.broker.pid)-brokerBefore
	each := func(seconds float64) float64 { return seconds * 1e6 / float64(n) }
	r.value("messages_s", float64(n)/u.wall).value("cpu_us", each(u.server)).value("kafka_us", each(brokerSeconds))
	if voters > 0 && voters < len(pids) {
		atVoters := usageSince(before, pids[:voters]).server
		r.value("voters_us", each(atVoters)).value("edges_us", each(u.server-atVoters))
	}
	u.busy -= brokerSeconds // The broker is part of the load, and no disturbance.
	u.addTo(r)
	return r
}

// measureRoute gives each system a new broker, whose first window only warms it up.
func measureRoute(route string, setup func(broker string) *System) {
	if !wanted(setup("")) {
		return
	}
	w := &routeRun{route: route, broker: startBroker(), engine: newEngine()}
	defer w.broker.stop()
	w.system = setup(w.broker.addr)
	w.system.start()
	defer w.system.stop()
	defer w.engine.destroy()
	if err := w.connect(); err != nil {
		emit(row(routesWork).text("system", w.system.name).text("route", route).fail("%v", err))
		return
	}
	r := w.measure()
	if !r.failed() {
		r = measureWindows(repetitions(3), w.measure)
	}
	if n := w.broker.readings(); route != "tree" && route != "import" && n != w.total {
		r.fail("Kafka has %d of %d readings", n, w.total)
	}
	emit(r)
}

func workRoutes() {
	dunlin := func(voters, edges int, routes Routes) func(string) *System {
		return func(broker string) *System {
			return Dunlin{voters: voters, edges: edges, key: voters > 1, workers: 1, mqtt: routes != nil,
				kafka: broker, routes: routes}.system()
		}
	}
	direct := Routes{"to_kafka": toKafka(true)}
	measureRoute("websocket", dunlin(1, 0, nil))
	measureRoute("direct", dunlin(1, 0, direct))
	for _, edges := range []int{1, 2, 4} {
		measureRoute("direct", dunlin(3, edges, direct))
	}
	measureRoute("tree", dunlin(3, 0, Routes{}))
	measureRoute("export", dunlin(3, 0, Routes{"to_kafka": toKafka(false)}))
	measureRoute("import", dunlin(3, 0, Routes{"from_kafka": fromKafka()}))
	for _, route := range []string{"export", "import"} {
		measureRoute(route, func(broker string) *System { return mosquittoWithForwarder(route, broker) })
	}
}
