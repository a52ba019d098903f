// JetStream's streams, managed through the official client.

package main

import (
	"strings"
	"time"

	"github.com/nats-io/nats.go"
)

func connectNats(s *System) *nats.Conn {
	var nc *nats.Conn
	must(waitFor("nats", 10*time.Second, func() bool {
		c, err := nats.Connect(strings.Join(s.natsURLs, ","), nats.MaxReconnects(-1),
			nats.ReconnectWait(10*time.Millisecond), nats.ReconnectJitter(0, 0))
		nc = c
		return err == nil
	}))
	return nc
}

// createStream creates a stream, and waits until all its replicas are current.
func createStream(nc *nats.Conn, name string, subjects []string, replicas int, perSubject int64, files bool) {
	js, err := nc.JetStream(nats.MaxWait(2 * time.Second))
	must(err)
	cfg := &nats.StreamConfig{Name: name, Subjects: subjects, Storage: nats.MemoryStorage, Replicas: replicas,
		Discard: nats.DiscardOld, MaxBytes: 512 << 20}
	if files {
		cfg.Storage = nats.FileStorage
	}
	if perSubject > 0 {
		cfg.MaxMsgsPerSubject, cfg.MaxAge = perSubject, 300*time.Second
	}
	var last error
	if waitFor("stream "+name, 40*time.Second, func() bool {
		_, last = js.AddStream(cfg)
		return last == nil
	}) != nil {
		must(last)
	}
	must(waitFor("replicas of "+name, 30*time.Second, func() bool { return streamLeader(js, name, replicas) != "" }))
}

// awaitRoutes waits until each server passes a publish to the subject on to its stream.
// Until a server has heard of the leader's subscription, it answers 503.
func awaitRoutes(s *System, subject string) {
	for _, url := range s.natsURLs {
		nc, err := nats.Connect(url)
		must(err)
		must(waitFor("a route from "+url, 10*time.Second, func() bool {
			_, err := nc.Request(subject, nil, time.Second)
			return err == nil
		}))
		nc.Close()
	}
}

// streamLeader returns the name of the leader once all replicas are current, and "" before.
func streamLeader(js nats.JetStreamContext, name string, replicas int) string {
	i, err := js.StreamInfo(name)
	if err != nil {
		return ""
	}
	if replicas == 1 {
		return "js1"
	}
	if i.Cluster == nil || i.Cluster.Leader == "" || len(i.Cluster.Replicas) != replicas-1 {
		return ""
	}
	for _, r := range i.Cluster.Replicas {
		if !r.Current || r.Offline {
			return ""
		}
	}
	return i.Cluster.Leader
}

// moveLeader asks the stream's leader to step down until the server want leads.
func moveLeader(nc *nats.Conn, name, want string) {
	js, err := nc.JetStream(nats.MaxWait(2 * time.Second))
	must(err)
	must(waitFor(want+" as the leader of "+name, 15*time.Second, func() bool {
		if streamLeader(js, name, 3) == want {
			return true
		}
		placement := []byte(`{"placement":{"preferred":"` + want + `"}}`)
		_, _ = nc.Request("$JS.API.STREAM.LEADER.STEPDOWN."+name, placement, time.Second)
		time.Sleep(300 * time.Millisecond)
		return false
	}))
}
