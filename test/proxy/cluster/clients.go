// Uses etcd through its own Go client, with the client's default retries, and prints what happens as lines of JSON.
// It ends when its input does. It judges nothing.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

var (
	endpoints = flag.String("endpoints", "", "URLs, separated by commas")
	name      = flag.String("name", "", "the prefix of all keys")
	writers   = flag.Int("writers", 1, "each has its own connection, unless -watch is set")
	timeout   = flag.Duration("timeout", time.Minute, "of one request")
	rest      = flag.Duration("rest", 5*time.Millisecond, "between two requests of a writer")
	swaps     = flag.Bool("swap", false, "count with compare-and-swap, in place of plain puts")
	watches   = flag.Bool("watch", false, "watch all keys and keep a lease alive, on the connection of every other writer")
	from      = flag.Int64("from", 1, "the revision at which the watch begins, or 0 for the next one")
	ttl       = flag.Int64("ttl", 10, "of the lease, in seconds")
	cert      = flag.String("cert", "", "for TLS")
	key       = flag.String("key", "", "for TLS")
	ca        = flag.String("cacert", "", "for TLS")
	user      = flag.String("user", "", "NAME:PASSWORD")
	output    sync.Mutex
)

type line map[string]any

func report(fields line) {
	output.Lock()
	defer output.Unlock()
	fields["atMs"] = time.Now().UnixMilli()
	json.NewEncoder(os.Stdout).Encode(fields)
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func connect() *clientv3.Client {
	config := clientv3.Config{Endpoints: strings.Split(*endpoints, ","), Logger: zap.NewNop()}
	config.Username, config.Password, _ = strings.Cut(*user, ":")
	if *cert != "" {
		config.TLS = must(transport.TLSInfo{CertFile: *cert, KeyFile: *key, TrustedCAFile: *ca}.ClientConfig())
	}
	return must(clientv3.New(config))
}

// swap raises a counter if it still has the value `known`. Either branch writes the key `id`, whose version therefore
// tells how often the request was applied. The comparison alone would hide a repetition.
func swap(ctx context.Context, client *clientv3.Client, counter, id string, known *int64) (int64, bool, error) {
	response, err := client.Txn(ctx).
		If(clientv3.Compare(clientv3.Version(counter), "=", *known)).
		Then(clientv3.OpPut(id, "won"), clientv3.OpPut(counter, strconv.FormatInt(*known+1, 10))).
		Else(clientv3.OpPut(id, "lost"), clientv3.OpGet(counter)).
		Commit()
	if err != nil {
		return 0, false, err
	}
	if response.Succeeded {
		*known++
	} else {
		*known = response.Responses[1].GetResponseRange().Kvs[0].Version
	}
	return response.Header.Revision, response.Succeeded, nil
}

func write(stopped context.Context, client *clientv3.Client, writer int) {
	var known int64
	for count := 0; stopped.Err() == nil; count++ {
		ctx, cancel := context.WithTimeout(context.Background(), *timeout)
		result := line{"kind": "write", "writer": writer, "sentAtMs": time.Now().UnixMilli()}
		var err error
		if *swaps {
			id := fmt.Sprintf("%s/request/%d-%d", *name, writer, count)
			result["id"] = id
			result["revision"], result["hasWon"], err = swap(ctx, client, fmt.Sprintf("%s/counter/%d", *name, writer/2), id, &known)
		} else {
			_, err = client.Put(ctx, fmt.Sprintf("%s/%d", *name, writer), "value")
		}
		cancel()
		if err != nil {
			result["error"] = err.Error()
		}
		report(result)
		time.Sleep(*rest)
	}
}

// watch is what kube-apiserver does: its watches require a leader.
func watch(client *clientv3.Client) {
	for response := range client.Watch(clientv3.WithRequireLeader(context.Background()), "", clientv3.WithPrefix(), clientv3.WithRev(*from)) {
		for _, event := range response.Events {
			report(line{"kind": "event", "id": string(event.Kv.Key), "revision": event.Kv.ModRevision})
		}
		if response.Err() != nil {
			report(line{"kind": "end", "error": "watch: " + response.Err().Error()})
		}
	}
}

func keepAlive(client *clientv3.Client) {
	lease := must(client.Grant(context.Background(), *ttl))
	for range must(client.KeepAlive(context.Background(), lease.ID)) {
		report(line{"kind": "renewal"})
	}
	report(line{"kind": "end", "error": "the lease has ended"})
}

func main() {
	flag.Parse()
	stopped, stop := context.WithCancel(context.Background())
	var shared *clientv3.Client
	if *watches {
		shared = connect()
		go watch(shared)
		go keepAlive(shared)
	}
	var group sync.WaitGroup
	for writer := range *writers {
		client := shared
		if shared == nil || writer%2 == 1 {
			client = connect()
		}
		group.Go(func() { write(stopped, client, writer) })
	}
	// A line of input stops the writers. The watcher goes on, so that it can catch up.
	os.Stdin.Read(make([]byte, 1))
	stop()
	go func() {
		group.Wait()
		report(line{"kind": "idle"})
	}()
	io.Copy(io.Discard, os.Stdin)
	output.Lock()
}
