// The backend of W11, which publishes the messages of one step in batches, and retries after temporary errors.
// Any publish can end with an unknown outcome, so each has an idempotency key from its first attempt on.

package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

const (
	millionBatch       = 500
	millionCalls       = 2 // in flight
	millionRetryDelay  = 100 * time.Millisecond
	millionCallTimeout = 20 * time.Second
)

var (
	temporaryCodes = []int{100, 111, 1000}
	errRefused     = errors.New("a publish was refused")
	millionText    = strings.Repeat("x", 100)
)

type MillionBackend struct {
	tls        *tls.Config // nil: no TLS
	addrs      []string
	step       int
	messages   int
	begun      atomic.Int64
	acked      atomic.Int64
	retries    atomic.Int64 // publishes that were sent again
	firstRetry atomic.Pointer[error]
	refusal    atomic.Pointer[error]
}

func (b *MillionBackend) start(ctx context.Context) {
	for range millionCalls {
		go func() {
			client := &http.Client{Timeout: millionCallTimeout, Transport: &http.Transport{TLSClientConfig: b.tls}}
			defer client.CloseIdleConnections()
			for ctx.Err() == nil {
				first := int(b.begun.Add(millionBatch)) - millionBatch
				if first >= b.messages {
					return
				}
				b.publishBatch(ctx, client, first)
			}
		}()
	}
}

func (b *MillionBackend) command(user int) []byte {
	channel := commonChannel
	if !millionSteps[b.step].broadcast {
		channel = fmt.Sprint(userPrefix, user)
	}
	return fmt.Appendf(nil, `{"publish":{"channel":"%s","idempotency_key":"%d-%d",`+
		`"data":{"step":%[2]d,"to":%[3]d,"m":"%s"}}}`, channel, b.step, user, millionText)
}

// publishBatch sends each attempt to the next server.
func (b *MillionBackend) publishBatch(ctx context.Context, client *http.Client, first int) {
	var commands [][]byte
	for i := first; i < min(first+millionBatch, b.messages); i++ {
		commands = append(commands, b.command(firstMillionUser+i))
	}
	for server := first / millionBatch; ; server++ {
		failed, err := callBatch(ctx, client, b.addrs[server%len(b.addrs)], commands)
		b.acked.Add(int64(len(commands) - len(failed)))
		if err == nil || ctx.Err() != nil {
			return
		}
		if errors.Is(err, errRefused) {
			b.refusal.CompareAndSwap(nil, &err)
			return
		}
		b.firstRetry.CompareAndSwap(nil, &err)
		b.retries.Add(int64(len(failed)))
		commands = failed
		time.Sleep(millionRetryDelay)
	}
}

// callBatch returns the commands that were not acknowledged, and the error of one of them.
func callBatch(ctx context.Context, client *http.Client, addr string, commands [][]byte) ([][]byte, error) {
	body := fmt.Appendf(nil, `{"commands":[%s],"parallel":true,"pipeline":true}`, bytes.Join(commands, []byte(",")))
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, origin(addr, client.Transport.(*http.Transport).TLSClientConfig)+"/api/batch", bytes.NewReader(body))
	must(err)
	request.Header.Set("X-API-Key", apiKey)
	response, err := client.Do(request)
	if err != nil {
		return commands, err
	}
	defer response.Body.Close()
	var result struct {
		Replies []struct {
			Error *struct {
				Code            int
				Message, Detail string
			}
		}
	}
	if json.NewDecoder(response.Body).Decode(&result) != nil || len(result.Replies) != len(commands) {
		return commands, fmt.Errorf("HTTP %d with %d replies", response.StatusCode, len(result.Replies))
	}
	var failed [][]byte
	for i, reply := range result.Replies {
		if reply.Error == nil {
			continue
		}
		if !slices.Contains(temporaryCodes, reply.Error.Code) {
			return commands, fmt.Errorf("%w: %v", errRefused, *reply.Error)
		}
		failed, err = append(failed, commands[i]), fmt.Errorf("error %v", *reply.Error)
	}
	return failed, err
}
