// A real broker of Kafka, and the client franz-go, which fills and checks its topics.

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	kafkaPartitions = 16
	readingsTopic   = "gps"
	commandsTopic   = "commands"
	deviceBytes     = 200 // of a reading or a command
)

type Broker struct {
	addr   string
	pid    int
	client *kgo.Client
}

func kafkaScript(args ...string) []byte {
	args = append(args, "--dir", filepath.Join(options.dataDir, "kafka"))
	cmd := exec.Command(filepath.Join(options.source, "scripts/kafka"), args...)
	cmd.Stderr = os.Stderr
	output, err := cmd.Output()
	must(err)
	return output
}

// startBroker starts one with two empty topics.
func startBroker() *Broker {
	var started struct {
		Bootstrap string
		Nodes     []struct{ Pid int }
	}
	must(json.Unmarshal(kafkaScript("start", "--json", "--owner", fmt.Sprint(os.Getpid())), &started))
	b := &Broker{addr: started.Bootstrap, pid: started.Nodes[0].Pid}
	b.client = b.connect(kgo.ProducerBatchCompression(kgo.NoCompression()))
	for _, topic := range []string{readingsTopic, commandsTopic} {
		_, err := kadm.NewClient(b.client).CreateTopic(context.Background(), kafkaPartitions, 1, nil, topic)
		must(err)
	}
	return b
}

func (b *Broker) connect(settings ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(settings, kgo.SeedBrokers(b.addr))...)
	must(err)
	return client
}

func (b *Broker) stop() {
	b.client.Close()
	kafkaScript("stop")
}

// readings returns the number of records in readingsTopic.
func (b *Broker) readings() (n int) {
	ends, err := kadm.NewClient(b.client).ListEndOffsets(context.Background(), readingsTopic)
	must(err)
	must(ends.Error())
	ends.Each(func(end kadm.ListedOffset) { n += int(end.Offset) })
	return n
}

// forEachReading visits all records that readingsTopic has now.
func (b *Broker) forEachReading(visit func(key, value []byte)) error {
	consumer := b.connect(kgo.ConsumeTopics(readingsTopic))
	defer consumer.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	for left := b.readings(); left > 0; {
		fetches := consumer.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		fetches.EachRecord(func(r *kgo.Record) { visit(r.Key, r.Value) })
		left -= fetches.NumRecords()
	}
	return nil
}

// produceCommands returns when Kafka has acknowledged all n.
func (b *Broker) produceCommands(n int, command func(i int) (key string, value []byte)) {
	for i := range n {
		key, value := command(i)
		b.client.Produce(context.Background(), &kgo.Record{Topic: commandsTopic, Key: []byte(key), Value: value},
			func(_ *kgo.Record, err error) { must(err) })
	}
	must(b.client.Flush(context.Background()))
}

// These are the MQTT topics of a device's readings and commands.
func readingsOf(device string) string { return "cars/" + device + "/gps" }
func commandsOf(device string) string { return "cars/" + device + "/command" }

// Routes holds the keys of Dunlin's `mqtt` that configure routes.
type Routes map[string]any

func toKafka(direct bool) []any {
	return []any{map[string]any{"name": "readings", "filter": readingsOf("+"), "topic": readingsTopic,
		"key": "{level:2}", "direct": direct}}
}

func fromKafka() []any {
	return []any{map[string]any{"name": "commands", "topic": commandsTopic, "to": commandsOf("{key}")}}
}
