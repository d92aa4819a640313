// Speaks the protocol of ../program.ts with etcd's Go library. For 3.4, only the import paths are replaced.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

var (
	ctx     = context.Background()
	clients sync.Map
)

func connect(name, url string) (err error) {
	config := clientv3.Config{Endpoints: []string{url}}
	if strings.HasPrefix(url, "https:") {
		files := transport.TLSInfo{TrustedCAFile: "ca.pem", CertFile: "app.crt", KeyFile: "app.key"}
		if config.TLS, err = files.ClientConfig(); err != nil {
			return err
		}
	}
	client, err := clientv3.New(config)
	if err != nil {
		return err
	}
	clients.Store(name, client)
	return put(client, name)
}

func put(client *clientv3.Client, key string) error {
	response, err := client.Put(ctx, key, "")
	if err == nil {
		fmt.Println(key, "ok", response.Header.MemberId)
	}
	return err
}

func watch(client *clientv3.Client, key string) error {
	for response := range client.Watch(ctx, key, clientv3.WithCreatedNotify()) {
		if err := response.Err(); err != nil {
			return err
		}
		if response.Created {
			fmt.Println(key, "ok")
		}
		if len(response.Events) > 0 {
			fmt.Println(key, "changed")
		}
	}
	return errors.New("the watch has ended")
}

func hold(client *clientv3.Client, verb, key, ttl string) error {
	seconds, err := strconv.Atoi(ttl)
	if err != nil {
		return err
	}
	session, err := concurrency.NewSession(client, concurrency.WithTTL(seconds))
	if err != nil {
		return err
	}
	if verb == "lock" {
		err = concurrency.NewMutex(session, key).Lock(ctx)
	} else {
		_, err = client.Put(ctx, key, "", clientv3.WithLease(session.Lease()))
	}
	if err != nil {
		return err
	}
	fmt.Println(key, "ok")
	<-session.Done()
	return errors.New("the session has ended")
}

func obey(key, verb, argument string) error {
	if verb == "connect" {
		return connect(key, argument)
	}
	stored, _ := clients.Load(strings.Split(key, "/")[0])
	client := stored.(*clientv3.Client)
	switch verb {
	case "put":
		return put(client, key)
	case "watch":
		return watch(client, key)
	default:
		return hold(client, verb, key, argument)
	}
}

func main() {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words := strings.Split(lines.Text(), " ")
		go func() {
			if err := obey(words[0], words[1], words[2]); err != nil {
				fmt.Println(words[0], "failed", err)
			}
		}()
	}
}
