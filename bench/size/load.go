// The requests of a busy kube-apiserver, at fixed rates, so that a stall hits every request that is due during it.
// Each line of input ends a period, whose figures are printed as a line of JSON. It ends when its input does.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"
	"slices"
	"sync"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

type period struct {
	requests sync.WaitGroup
	writesMs []float64
	failures map[string]int
}

var (
	endpoint = flag.String("endpoint", "", "a URL")
	putsFile = flag.String("puts", "", "JSON with the keys and values to write, in base64")
	rate     = flag.Int("rate", 200, "writes a second")
	keys     = flag.Int("keys", 1, "how many keys below bench/ there are to read, or 0 for no reads")
	identity = flag.String("identity", "", "for TLS: a file with a key and its certificate")
	ca       = flag.String("ca", "", "for TLS")
	clients  []*clientv3.Client
	lock     sync.Mutex
	current  = &period{failures: map[string]int{}}
	revision int64
	earlier  int64
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func every(interval time.Duration, kind string, request func(context.Context, *clientv3.Client, int) error) {
	for n, began := 1, time.Now(); ; n++ {
		time.Sleep(time.Until(began.Add(time.Duration(n) * interval)))
		lock.Lock()
		own := current
		own.requests.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
			defer cancel()
			sent := time.Now()
			err := request(ctx, clients[n%len(clients)], n)
			lock.Lock()
			defer lock.Unlock()
			if err != nil {
				own.failures[fmt.Sprintf("%s: %.200s", kind, err)]++
			}
			if kind == "write" {
				own.writesMs = append(own.writesMs, time.Since(sent).Seconds()*1000)
			}
		})
		lock.Unlock()
	}
}

func watch(client *clientv3.Client) {
	for changes := range client.Watch(clientv3.WithRequireLeader(context.Background()), "/registry/", clientv3.WithPrefix()) {
		lock.Lock()
		revision = changes.Header.Revision
		if earlier == 0 {
			earlier = revision
		}
		if changes.Err() != nil {
			current.failures["watch: "+changes.Err().Error()]++
		}
		lock.Unlock()
	}
}

func stored(n int) string { return fmt.Sprintf("bench/%010d", n) }

func main() {
	flag.Parse()
	var puts []struct{ Key, Value []byte }
	text, err := os.ReadFile(*putsFile)
	check(err)
	check(json.Unmarshal(text, &puts))
	config := clientv3.Config{Endpoints: []string{*endpoint}, Logger: zap.NewNop()}
	if *identity != "" {
		config.TLS, err = transport.TLSInfo{CertFile: *identity, KeyFile: *identity, TrustedCAFile: *ca}.ClientConfig()
		check(err)
	}
	for range 6 {
		client, err := clientv3.New(config)
		check(err)
		clients = append(clients, client)
	}
	go func() {
		for ; ; time.Sleep(time.Second) {
			watch(clients[0])
		}
	}()
	go every(time.Second/time.Duration(*rate), "write", func(ctx context.Context, client *clientv3.Client, n int) error {
		key, value := string(puts[n%len(puts)].Key), string(puts[n%len(puts)].Value)
		_, err := client.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(key), ">", -1)).Then(clientv3.OpPut(key, value)).Commit()
		return err
	})
	if *keys > 0 {
		go every(20*time.Millisecond, "get", func(ctx context.Context, client *clientv3.Client, n int) error {
			_, err := client.Get(ctx, stored(n*7919%*keys))
			return err
		})
		go every(time.Second, "list", func(ctx context.Context, client *clientv3.Client, n int) error {
			first := n * 7919 % *keys
			_, err := client.Get(ctx, stored(first), clientv3.WithRange(stored(first+5000)), clientv3.WithLimit(500))
			return err
		})
	}
	// Like kube-apiserver, it compacts up to the revision of its last turn, but ten times as often.
	go every(30*time.Second, "compaction", func(ctx context.Context, client *clientv3.Client, _ int) (err error) {
		lock.Lock()
		to, isDue := earlier, 0 < earlier && earlier < revision
		earlier = revision
		lock.Unlock()
		if isDue {
			_, err = client.Compact(ctx, to)
		}
		return err
	})
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		lock.Lock()
		ended := current
		current = &period{failures: map[string]int{}}
		lock.Unlock()
		ended.requests.Wait()
		times := append(ended.writesMs, 0)
		slices.Sort(times)
		check(json.NewEncoder(os.Stdout).Encode(map[string]any{"failures": ended.failures, "writes": len(ended.writesMs), "p99Ms": times[len(times)*99/100], "slowestMs": times[len(times)-1]}))
	}
}
