// etcd's concurrency.Election: a candidate whose lease has expired is elected while another client leads.
// Exits with 0 only if so.
//
// Usage: go run -mod=mod PATH/etcd_election_waiter.go, in a copy of audit/adapters/go/etcd and with etcd on the PATH.
// It starts its own server.
package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

const (
	name       = "job"
	ttlSeconds = 2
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

	rival := newSession(ctx, address)
	awaitCandidates := func(count int64) {
		for must(rival.Client().Get(ctx, name+"/", clientv3.WithPrefix())).Count != count {
			time.Sleep(10 * time.Millisecond)
		}
	}
	var stalled atomic.Bool
	leader := concurrency.NewElection(rival, name)
	check(leader.Campaign(ctx, "leader"))
	waiter := newSession(ctx, relay(address, &stalled))
	elected := make(chan bool, 1)
	go func() {
		err := concurrency.NewElection(waiter, name).Campaign(ctx, "waiter")
		elected <- err == nil
	}()
	awaitCandidates(2)
	time.Sleep(time.Second)
	stalled.Store(true)
	awaitCandidates(1)
	fmt.Println("The waiter is partitioned until its lease expires and its key is deleted")
	check(leader.Resign(ctx))
	check(leader.Campaign(ctx, "leader"))
	fmt.Println("The leader resigns, and is elected again")
	stalled.Store(false)
	if <-elected && leader.Proclaim(ctx, "leader") == nil {
		fmt.Println("The partition heals, and the waiter's Campaign returns nil while the other client leads")
		return true
	}
	return false
}

func main() {
	if !reproduce() {
		fmt.Fprintln(os.Stderr, "not reproduced: the waiter noticed that its key was gone")
		os.Exit(1)
	}
}
