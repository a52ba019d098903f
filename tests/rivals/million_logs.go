// Reads from the logs of Dunlin's peers how often they took a living peer for dead.

package main

import (
	"bytes"
	"os"
	"regexp"
	"slices"
	"strings"
)

var (
	memberEvent = regexp.MustCompile(`swim_member peer=(\S+) state=(suspect|dead) boot=\d+ incarnation=\d+`)
	voterEvent  = regexp.MustCompile(`voter_(chosen|left) voter=(\S+)`)
)

type PeerLogs struct {
	servers []*Server
	offsets []int           // how much of each log has been read
	voterOf []string        // the voter that each edge chose last
	claims  map[string]bool // every peer logs a claim that gossip brings it, but the claim counts once
	killed  []string
}

func newPeerLogs(servers []*Server) *PeerLogs {
	return &PeerLogs{servers: servers, offsets: make([]int, len(servers)), voterOf: make([]string, len(servers)),
		claims: map[string]bool{}}
}

func peerName(s *Server) string { return strings.TrimPrefix(s.name, "dunlin-") }

// readEvents counts the events "suspect", "dead" and "left" about living peers since the last call.
func (l *PeerLogs) readEvents() map[string]int {
	counts := map[string]int{}
	for i, server := range l.servers {
		log, err := os.ReadFile(server.logPath())
		must(err)
		lines := string(log[l.offsets[i] : bytes.LastIndexByte(log, '\n')+1])
		l.offsets[i] += len(lines)
		for _, match := range memberEvent.FindAllStringSubmatch(lines, -1) {
			if claim, peer, state := match[0], match[1], match[2]; !slices.Contains(l.killed, peer) && !l.claims[claim] {
				l.claims[claim] = true
				counts[state]++
			}
		}
		for _, match := range voterEvent.FindAllStringSubmatch(lines, -1) {
			if event, voter := match[1], match[2]; event == "chosen" {
				l.voterOf[i] = voter
			} else if !slices.Contains(l.killed, voter) {
				counts[event]++
			}
		}
	}
	return counts
}

// busiestVoter returns the voter that serves the most edges, and their number.
func (l *PeerLogs) busiestVoter(voters []*Server) (*Server, int) {
	edges := map[string]int{}
	for _, voter := range l.voterOf {
		edges[voter]++
	}
	busiest := slices.MaxFunc(voters, func(a, b *Server) int { return edges[peerName(a)] - edges[peerName(b)] })
	return busiest, edges[peerName(busiest)]
}

// holderOf returns the voter that holds a route.
func (l *PeerLogs) holderOf(route string) *Server {
	return l.servers[slices.IndexFunc(l.servers, func(server *Server) bool {
		log, err := os.ReadFile(server.logPath())
		must(err)
		last := func(event string) int { return bytes.LastIndex(log, []byte(event+" route="+route)) }
		return last("route_taken") > last("route_left")
	})]
}
