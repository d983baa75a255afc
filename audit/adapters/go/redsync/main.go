// Fencepost adapter for redsync's Mutex on go-redis.
//
// Threads share the Redsync and its connections. Each has its own Mutex, whose fields are not synchronized.
package main

import (
	"context"
	"errors"
	"math"
	"time"

	"fencepost/protocol"

	"github.com/go-redsync/redsync/v4"
	redsyncredis "github.com/go-redsync/redsync/v4/redis"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"
)

type lock struct {
	mutex *redsync.Mutex
	setup protocol.Setup
}

func (l lock) Acquire(wait time.Duration) (protocol.Grant, error) {
	deadline := time.Now().Add(wait)
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	// Give up between attempts. A context that ends during one also cancels its clean-up, which leaves keys behind.
	redsync.WithRetryDelayFunc(func(int) time.Duration {
		if time.Until(deadline) < l.setup.Retry {
			cancel()
		}
		return l.setup.Retry
	}).Apply(l.mutex)
	redsync.WithExpiry(l.setup.Lease).Apply(l.mutex)
	err := l.mutex.LockContext(ctx)
	return protocol.Grant{}, outcome(err == nil, err)
}

func (l lock) Extend(lease time.Duration) error {
	redsync.WithExpiry(lease).Apply(l.mutex)
	return outcome(l.mutex.Extend())
}

func (l lock) IsHeld() bool { return time.Now().Before(l.mutex.Until()) }

func (l lock) Release() error { return outcome(l.mutex.Unlock()) }

// outcome treats a refusal as definite unless redsync reports an error of a connection or server.
func outcome(ok bool, err error) error {
	var indeterminate *redsync.RedisError
	switch {
	case ok:
		return nil
	case err == nil:
		return protocol.Fail(errors.New("no quorum"))
	case errors.As(err, &indeterminate):
		return err
	}
	return protocol.Fail(err)
}

func connect(setup protocol.Setup) (protocol.Client, error) {
	var clients []*redis.Client
	var pools []redsyncredis.Pool
	for _, endpoint := range setup.Endpoints {
		options, err := redis.ParseURL(endpoint)
		if err != nil {
			return protocol.Client{}, err
		}
		client := redis.NewClient(options)
		clients = append(clients, client)
		pools = append(pools, goredis.NewPool(client))
	}
	locks := redsync.New(pools...)
	// Requests time out after 5 % of the lease, which is 400 ms by default. With a short lease,
	// that would leave no time to reconnect and resend.
	timeout := redsync.WithTimeoutFactor(max(0.05, min(0.2, 0.4/setup.Lease.Seconds())))
	library := "redsync " + protocol.Version("github.com/go-redsync/redsync/v4")
	return protocol.Client{
		Features: protocol.Features{Library: library, Renews: false, Check: true, Extend: true, Threads: true, Names: true},
		NewLock: func(name string) protocol.Lock {
			// The wait of each acquire limits its attempts.
			return lock{locks.NewMutex(name, redsync.WithTries(math.MaxInt), timeout), setup}
		},
		Close: func() {
			for _, client := range clients {
				client.Close()
			}
		},
	}, nil
}

func main() {
	protocol.Serve(protocol.Libraries{"redsync": connect})
}
