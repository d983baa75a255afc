// Fencepost adapters for etcd's concurrency.Mutex and concurrency.Election.
//
// A session is the owner of a lock: two mutexes with one name and one session do not exclude each other.
// Threads therefore share only the client.
package main

import (
	"context"
	"errors"
	"log"
	"math"
	"strconv"
	"time"

	"fencepost/protocol"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

const (
	// The library leaves timeouts to the application. This is etcdctl's default.
	requestTimeout = 5 * time.Second
	// Lock has one deadline for its requests and its wait, so a shorter one might not allow a single attempt.
	minWait = 500 * time.Millisecond
)

func newClient(setup protocol.Setup) (*clientv3.Client, error) {
	// Until its first renewal, a session counts as alive for DialTimeout plus 1 s, whatever its TTL.
	// The default of 5 s in all would outlast a short lease.
	dialTimeout := max(time.Second, min(setup.Lease, 5*time.Second)-time.Second)
	return clientv3.New(clientv3.Config{Endpoints: setup.Endpoints, DialTimeout: dialTimeout})
}

// newSession returns a session and its TTL in seconds. It requests the lease itself, because NewSession
// has no timeout for that request and does not report that the server has raised a short TTL.
func newSession(ctx context.Context, client *clientv3.Client, lease time.Duration) (*concurrency.Session, int64, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	grant, err := client.Grant(ctx, int64(math.Ceil(lease.Seconds())))
	if err != nil {
		return nil, 0, err
	}
	session, err := concurrency.NewSession(client, concurrency.WithLease(grant.ID), concurrency.WithTTL(int(grant.TTL)))
	return session, grant.TTL, err
}

func isAlive(session *concurrency.Session) bool {
	select {
	case <-session.Done():
		return false
	default:
		return true
	}
}

// lock keeps its session until that is done or a call fails. A failed call can leave a key behind,
// which would block every other client for as long as the session is renewed.
type lock struct {
	client  *clientv3.Client
	name    string
	lease   time.Duration
	session *concurrency.Session
	mutex   *concurrency.Mutex
	ttl     int64
}

func (l *lock) Acquire(wait time.Duration) (protocol.Grant, error) {
	if l.session == nil || !isAlive(l.session) {
		session, ttl, err := newSession(l.client.Ctx(), l.client, l.lease)
		if err != nil {
			return protocol.Grant{}, err
		}
		l.session, l.mutex, l.ttl = session, concurrency.NewMutex(session, l.name), ttl
	}
	ctx, cancel := context.WithTimeout(l.client.Ctx(), max(wait, minWait))
	defer cancel()
	if err := l.mutex.Lock(ctx); err != nil {
		if revoked := l.session.Close() == nil; revoked || errors.Is(err, concurrency.ErrSessionExpired) {
			err = protocol.Fail(err)
		}
		return protocol.Grant{}, err
	}
	return protocol.Grant{Token: uint64(l.mutex.Header().Revision), LeaseMs: l.ttl * 1000}, nil
}

func (l *lock) IsHeld() bool { return l.session != nil && isAlive(l.session) }

func (l *lock) Release() error {
	if l.mutex == nil {
		return protocol.Fail(errors.New("the lock was never acquired"))
	}
	ctx, cancel := context.WithTimeout(l.client.Ctx(), requestTimeout)
	defer cancel()
	err := l.mutex.Unlock(ctx)
	if errors.Is(err, concurrency.ErrLockReleased) {
		return protocol.Fail(err)
	}
	if err != nil {
		l.session.Close()
	}
	return err
}

type candidate struct {
	client *clientv3.Client
	setup  protocol.Setup
	// cancel ends the campaign, and is nil while there is none. done then receives its result.
	cancel context.CancelFunc
	done   chan error
}

func (c *candidate) Campaign(report func(leading bool)) {
	if c.cancel != nil {
		return
	}
	ctx, cancel := context.WithCancel(c.client.Ctx())
	done := make(chan error, 1)
	c.cancel, c.done = cancel, done
	go func() {
		for {
			err := c.runTerm(ctx, report)
			if ctx.Err() != nil {
				done <- err
				return
			}
			if err != nil {
				log.Print(err)
			}
			time.Sleep(c.setup.Retry)
		}
	}()
}

// runTerm campaigns with a new session, and leads until the session or the context is done.
func (c *candidate) runTerm(ctx context.Context, report func(leading bool)) error {
	session, _, err := newSession(ctx, c.client, c.setup.Lease)
	if err != nil {
		return err
	}
	defer session.Close()
	// Campaign does not watch its session, and would go on waiting without a key.
	term, endTerm := context.WithCancel(session.Ctx())
	defer endTerm()
	defer context.AfterFunc(ctx, endTerm)()

	election := concurrency.NewElection(session, c.setup.Lock)
	if err := election.Campaign(term, strconv.Itoa(c.setup.Client)); err != nil {
		return err
	}
	if ctx.Err() == nil && isAlive(session) {
		report(true)
		<-term.Done()
		report(false)
	}
	if !isAlive(session) {
		return nil
	}
	resign, cancel := context.WithTimeout(c.client.Ctx(), requestTimeout)
	defer cancel()
	return election.Resign(resign)
}

func (c *candidate) Resign() error {
	if c.cancel == nil {
		return nil
	}
	c.cancel()
	c.cancel = nil
	if err := <-c.done; !errors.Is(err, context.Canceled) {
		return err
	}
	return nil
}

func library() string { return "etcd client " + protocol.Version("go.etcd.io/etcd/client/v3") }

func connectMutex(setup protocol.Setup) (protocol.Client, error) {
	client, err := newClient(setup)
	if err != nil {
		return protocol.Client{}, err
	}
	return protocol.Client{
		Features: protocol.Features{Library: library(), Renews: true, Check: true, Threads: true, Names: true},
		NewLock:  func(name string) protocol.Lock { return &lock{client: client, name: name, lease: setup.Lease} },
		Close:    func() { client.Close() },
	}, nil
}

func connectElection(setup protocol.Setup) (protocol.Client, error) {
	client, err := newClient(setup)
	if err != nil {
		return protocol.Client{}, err
	}
	return protocol.Client{
		Features: protocol.Features{Library: library(), Renews: true},
		Election: &candidate{client: client, setup: setup},
		Close:    func() { client.Close() },
	}, nil
}

func main() {
	protocol.Serve(protocol.Libraries{"etcd-concurrency": connectMutex, "etcd-election": connectElection})
}
