// Dunlin's setups.

package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

type Dunlin struct {
	voters  int
	edges   int // if there are any, clients connect only to them
	tls     bool
	trees   bool   // it has the namespaces liveTree and valueTree
	key     bool   // the links between peers are encrypted, as in production
	sync    string // store.sync of a data directory; empty: in memory
	workers int    // 0: the default
	million bool   // it has the settings of W11
	mqtt    bool   // its clients speak MQTT
	fleet   bool   // it has the users of W17, and the default limits
	kafka   string // the address of a broker, which takes the publishes of WebSocket, or else serves the routes
	routes  Routes

	together bool // one voter leads all groups
}

const togetherMark = "+together"

func (d Dunlin) name() string {
	name := fmt.Sprintf("dunlin%d", d.voters)
	if d.edges > 0 {
		name += fmt.Sprintf("+%dedges", d.edges)
	}
	if d.key {
		name += "+key"
	}
	if d.together {
		name += togetherMark
	}
	return strings.TrimSpace(name + " " + d.sync)
}

func (d Dunlin) addMQTT(s *System, settings map[string]any) {
	mqtt, tree := map[string]any{"namespace": "@mqtt"}, map[string]any{"name": "@mqtt"}
	settings["mqtt"], settings["namespaces"] = mqtt, []any{tree}
	maps.Copy(mqtt, d.routes)
	if d.fleet {
		mqtt["users_file"] = s.file("users.yaml", fleetUsers())
		delete(settings, "client")
	} else if d.sync != "" { // like its rivals, it must keep all messages for an absent subscriber
		tree["history_size"], settings["store"] = 100_000, map[string]any{"max_memory": "2GiB"}
	}
}

func (d Dunlin) settings(s *System) string {
	const noLimit = 100_000_000 // W2g creates channels faster than a client may by default
	client := map[string]any{"insecure": true, "new_channels_per_minute": noLimit}
	ttl := historyTTL
	if d.million {
		ttl, client["ping_interval"] = millionHistoryTTL, millionPingInterval
	}
	settings := map[string]any{
		"client": client,
		"api":    map[string]any{"key": apiKey},
		"namespaces": []any{map[string]any{"name": "", "history_size": historySize, "history_ttl": ttl,
			"force_recovery": true, "new_channels_per_minute": noLimit}},
	}
	if d.million {
		settings["store"] = map[string]any{"max_memory": "4GiB"}
	}
	if d.workers > 0 {
		settings["workers"] = d.workers
	}
	if d.trees {
		for _, name := range []string{liveTree, valueTree} {
			settings["namespaces"] = append(settings["namespaces"].([]any), map[string]any{"name": name,
				"history_size": historySize, "history_ttl": historyTTL, "last_value": name == valueTree,
				"new_channels_per_minute": noLimit})
		}
	}
	if d.kafka != "" {
		settings["kafka"] = map[string]any{"brokers": []string{d.kafka}}
		settings["namespaces"] = []any{
			map[string]any{"name": readingsTopic, "kafka_topic": readingsTopic, "kafka_direction": "out"}}
	}
	if d.mqtt {
		d.addMQTT(s, settings)
	}
	if d.key {
		key, err := exec.Command(filepath.Join(options.dunlin, "dunlin"), "keygen").Output()
		must(err)
		settings["cluster"] = map[string]any{"key_file": s.file("cluster.key", string(key))}
	}
	if d.tls {
		cert, key := s.useTLS()
		client["tls"] = map[string]any{"cert": cert, "key": key}
	}
	text, err := json.Marshal(settings) // JSON is also YAML
	must(err)
	return s.file("dunlin.yaml", string(text))
}

func (d Dunlin) system() *System {
	s := &System{name: d.name(), proto: Centrifuge}
	if d.mqtt {
		s.proto = MQTT
	}
	settings := d.settings(s)
	var voters, join []string
	for i := range d.voters {
		voters = append(voters, fmt.Sprintf("n%d", i+1))
		join = append(join, loopback(portGossip+i))
	}
	for i := range d.voters + d.edges {
		name, addr := fmt.Sprintf("n%d", i+1), loopback(portDunlin+i)
		args := []string{filepath.Join(options.dunlin, "dunlind"), "--config", settings, "--name", name,
			"--client", addr, "--gossip", loopback(portGossip + i), "--replication", loopback(portReplication + i),
			"--admin", "none"}
		if d.voters > 1 {
			args = append(args, "--join", strings.Join(join, ","))
		}
		isVoter := i < d.voters
		if isVoter {
			s.voterAddrs = append(s.voterAddrs, addr)
			args = append(args, "--voters", strings.Join(voters, ","))
		}
		if isVoter && d.sync != "" {
			args = append(args, "--set", "store.dir="+s.dir("dunlin-"+name), "--set", "store.sync="+d.sync)
		}
		if isVoter && d.together {
			args = append(args, "--set", "cluster.primaries=together")
		}
		ready := s.servesHTTP(addr, "/readyz")
		if d.mqtt {
			addr = loopback(portMQTT + i)
			args = append(args, "--set", "mqtt.listen="+addr)
		}
		if !isVoter || d.edges == 0 {
			s.addrs = append(s.addrs, addr)
		}
		args = append(args, strings.Fields(os.Getenv("DUN_RIVALS_ARGS"))...)
		s.add("dunlin-"+name, ready, args...)
	}
	if d.together {
		s.settled = func() bool { return s.soleLeader() >= 0 }
	}
	return s
}

// soleLeader returns the index of the voter that leads all groups, or -1.
func (s *System) soleLeader() int {
	return slices.IndexFunc(s.voterAddrs, func(addr string) bool {
		var report struct {
			Groups int
			Leads  int `json:"groups_primary"`
		}
		return json.Unmarshal(s.get(addr, "/readyz"), &report) == nil && report.Leads == report.Groups
	})
}
