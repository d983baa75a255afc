// etcd's concurrency.Election: a partitioned leader's session is done only after its successor has been elected.
// Exits with 0 only if so.
//
// Usage: go run -mod=mod PATH/etcd_election_overlap.go, in a copy of audit/adapters/go/etcd and with etcd on the PATH.
// It starts its own server.
package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

const (
	ttlSeconds = 2
	trials     = 20
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func freeAddress() string {
	probe := must(net.Listen("tcp", "127.0.0.1:0"))
	defer probe.Close()
	return probe.Addr().String()
}

// link forwards data until it is stalled. Its connections stay open.
type link struct {
	to      io.Writer
	stalled *atomic.Bool
}

func (l link) Write(data []byte) (int, error) {
	for l.stalled.Load() {
		time.Sleep(time.Millisecond)
	}
	return l.to.Write(data)
}

func relay(server string, stalled *atomic.Bool) string {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	upstream := must(net.Dial("tcp", server))
	go func() {
		if client, err := listener.Accept(); err == nil {
			go io.Copy(link{upstream, stalled}, client)
			io.Copy(link{client, stalled}, upstream)
		}
	}()
	return listener.Addr().String()
}

func newSession(ctx context.Context, address string) *concurrency.Session {
	client := must(clientv3.New(clientv3.Config{Endpoints: []string{address}, Context: ctx}))
	return must(concurrency.NewSession(client, concurrency.WithTTL(ttlSeconds)))
}

func reproduce() bool {
	directory := must(os.MkdirTemp("", "etcd"))
	defer os.RemoveAll(directory)
	address, peer := freeAddress(), "http://"+freeAddress()
	server := exec.Command("etcd", "--data-dir="+directory, "--initial-cluster=default="+peer,
		"--listen-client-urls=http://"+address, "--advertise-client-urls=http://"+address,
		"--listen-peer-urls="+peer, "--initial-advertise-peer-urls="+peer)
	check(server.Start())
	defer server.Wait()
	defer server.Process.Kill()
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()

	// The result depends on the phases of the client's and the server's timers, so the trials are staggered.
	var running sync.WaitGroup
	var overlaps atomic.Int32
	for trial := range trials {
		var stalled atomic.Bool
		name := fmt.Sprint("job-", trial)
		successor := newSession(ctx, address)
		leader := newSession(ctx, relay(address, &stalled))
		check(concurrency.NewElection(leader, name).Campaign(ctx, "leader"))
		stopped := make(chan time.Time, 1)
		go func() {
			<-leader.Done()
			stopped <- time.Now()
		}()
		time.AfterFunc(time.Second+time.Duration(trial)*100*time.Millisecond, func() { stalled.Store(true) })
		running.Go(func() {
			if err := concurrency.NewElection(successor, name).Campaign(ctx, "successor"); err != nil {
				fmt.Println("The successor was not elected:", err)
				return
			}
			elected := time.Now()
			overlap := (<-stopped).Sub(elected)
			fmt.Printf("From the successor's election to the leader's Done(): %+d ms\n", overlap.Milliseconds())
			if overlap > 0 {
				overlaps.Add(1)
			}
		})
		time.Sleep(130 * time.Millisecond)
	}
	running.Wait()
	fmt.Printf("There were two leaders in %d of %d partitions\n", overlaps.Load(), trials)
	return overlaps.Load() > 0
}

func main() {
	if !reproduce() {
		fmt.Fprintln(os.Stderr, "not reproduced: each leader stopped in time")
		os.Exit(1)
	}
}
