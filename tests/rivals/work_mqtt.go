// W13, W14 and W15: the loads of W2, W1 and W3 over MQTT, with the same figures.

package main

import "time"

// absentSubscriber makes a broker keep the messages of W13. Without it, NATS and Mosquitto would drop them.
var absentSubscriber = Sub{Session: "absent", Channel: "w2-0.+"}

func leaveSession(e *Engine, s *System) bool {
	c := e.dial(0, s, s.addrs[0], absentSubscriber)
	defer e.close(c)
	return e.run(20*time.Second, func() bool { return c.state == stateReady })
}

// collectSession fails the row unless the absent subscriber gets every message when it returns.
func collectSession(r *Row, e *Engine, s *System, published uint64) {
	defer e.close(e.dial(0, s, s.addrs[0], Sub{Session: absentSubscriber.Session}))
	e.run(2*time.Minute, func() bool { return e.pubs >= published || e.closed > 0 })
	checkDeliveries(r, e, published)
}

func workPublishMQTT() {
	publishing := basicPublishing
	publishing.inflight = []int{64}
	for _, s := range []*System{Dunlin{voters: 3, key: true, sync: "background", mqtt: true}.system(), natsMQTT(),
		mosquitto()} {
		publishing.run("W13", PublishSetup{system: s})
	}
}

func workFanoutMQTT() {
	fanout := basicFanout
	fanout.windows = []int{16}
	for _, s := range chosen(Dunlin{voters: 1, mqtt: true}.system(), Dunlin{voters: 3, key: true, mqtt: true}.system(),
		mosquitto(), natsMQTT()) {
		fanout.run("W14", s)
	}
}

func workIdleMQTT() {
	for _, channels := range []int{1, idleConnections} {
		for _, s := range chosen(Dunlin{voters: 3, key: true, mqtt: true}.system(), mosquitto()) {
			emit(measureIdle("W15", s, channels))
		}
	}
}
