// Package protocol implements version 1 of Fencepost's adapter protocol (docs/adapters.md).
package protocol

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"runtime/debug"
	"strings"
	"sync"
	"time"
)

// Setup holds the settings of one run.
type Setup struct {
	Endpoints []string
	Client    int
	// Lock is the name of the default lock, or of the election.
	Lock  string
	Lease time.Duration
	Retry time.Duration
}

// Features is the part of the setup response that describes the library.
type Features struct {
	Library string `json:"library"`
	Renews  bool   `json:"renews"`
	// Check requires that each Lock be a Checker.
	Check bool `json:"check,omitempty"`
	// Extend requires that each Lock be an Extender.
	Extend  bool `json:"extend,omitempty"`
	Threads bool `json:"threads,omitempty"`
	Names   bool `json:"names,omitempty"`
}

// Client is a library's client for one run. It has either NewLock or Election.
type Client struct {
	Features Features
	// NewLock is called once for each thread and name. Only that thread uses the result.
	NewLock  func(name string) Lock
	Election Election
	// Close runs in the background, and may overlap pending calls.
	Close func()
}

// Grant describes a successful acquire. Zero values are not reported.
type Grant struct {
	Token   uint64 `json:"token,omitempty"`
	LeaseMs int64  `json:"lease_ms,omitempty"`
}

// Lock is one thread's handle of one lock.
// An error from Fail gives the outcome "fail", and any other error gives "info".
type Lock interface {
	Acquire(wait time.Duration) (Grant, error)
	Release() error
}

// Checker is a lock that reports whether it is still held.
type Checker interface{ IsHeld() bool }

// Extender is a lock whose lease the application extends.
type Extender interface {
	Extend(lease time.Duration) error
}

// Election is a candidate in a leader election.
type Election interface {
	// Campaign starts competing in the background, and reports each change of leadership.
	Campaign(report func(leading bool))
	Resign() error
}

type failure struct{ error }

// Fail marks a non-nil error as definite: the lock is taken, or is no longer this client's.
func Fail(err error) error { return failure{err} }

// Version returns the version of a module that is linked into the adapter.
func Version(path string) string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, module := range info.Deps {
			if module.Path == path {
				return strings.TrimPrefix(cmp.Or(module.Replace, module).Version, "v")
			}
		}
	}
	return "(unknown)"
}

type request struct {
	ID        uint64   `json:"id"`
	Op        string   `json:"op"`
	Thread    int      `json:"thread"`
	Lock      string   `json:"lock"`
	Endpoints []string `json:"endpoints"`
	Client    int      `json:"client"`
	LeaseMs   int64    `json:"lease_ms"`
	RetryMs   int64    `json:"retry_ms"`
	WaitMs    int64    `json:"wait_ms"`
}

type response struct {
	ID       uint64 `json:"id"`
	Outcome  string `json:"outcome"`
	Error    string `json:"error,omitempty"`
	Protocol int    `json:"protocol,omitempty"`
	Election bool   `json:"election,omitempty"`
	*Features
	Grant
}

func millis(count int64) time.Duration { return time.Duration(count) * time.Millisecond }

// write prints one line with one call of Write, which os.File does not interleave with others.
func write(message any) {
	if err := json.NewEncoder(os.Stdout).Encode(message); err != nil {
		log.Fatal(err)
	}
}

func respond(message response, err error) {
	switch {
	case err == nil:
		message.Outcome = "ok"
	case errors.As(err, &failure{}):
		message = response{ID: message.ID, Outcome: "fail", Error: err.Error()}
	default:
		message = response{ID: message.ID, Outcome: "info", Error: err.Error()}
	}
	write(message)
}

// run is the state between one setup and the next.
type run struct {
	client      Client
	defaultLock string
	threads     map[int]chan request

	// events guards discarded, so that no event follows the next setup's response.
	events    sync.Mutex
	discarded bool
}

func (r *run) report(leading bool) {
	event := "stopped"
	if leading {
		event = "started"
	}
	r.events.Lock()
	defer r.events.Unlock()
	if !r.discarded {
		write(map[string]string{"event": event})
	}
}

// discard ends the run without waiting for its server, which may be gone.
func (r *run) discard() {
	r.events.Lock()
	r.discarded = true
	r.events.Unlock()
	for _, queue := range r.threads {
		close(queue)
	}
	go r.client.Close()
}

func (r *run) dispatch(req request) {
	queue, ok := r.threads[req.Thread]
	if !ok {
		queue = make(chan request, 1)
		r.threads[req.Thread] = queue
		go r.serveThread(queue)
	}
	queue <- req
}

func (r *run) serveThread(queue <-chan request) {
	locks := map[string]Lock{}
	for req := range queue {
		if r.client.Election != nil {
			respond(response{ID: req.ID}, r.callElection(req))
			continue
		}
		name := cmp.Or(req.Lock, r.defaultLock)
		if locks[name] == nil {
			locks[name] = r.client.NewLock(name)
		}
		grant, err := callLock(locks[name], req)
		respond(response{ID: req.ID, Grant: grant}, err)
	}
}

func (r *run) callElection(req request) error {
	switch req.Op {
	case "campaign":
		r.client.Election.Campaign(r.report)
		return nil
	case "resign":
		return r.client.Election.Resign()
	}
	return fmt.Errorf("unsupported op %q", req.Op)
}

func callLock(lock Lock, req request) (Grant, error) {
	checker, canCheck := lock.(Checker)
	extender, canExtend := lock.(Extender)
	switch {
	case req.Op == "acquire":
		return lock.Acquire(millis(req.WaitMs))
	case req.Op == "release":
		return Grant{}, lock.Release()
	case req.Op == "extend" && canExtend:
		return Grant{}, extender.Extend(millis(req.LeaseMs))
	case req.Op == "check" && canCheck:
		if !checker.IsHeld() {
			return Grant{}, Fail(errors.New("the lock is not held"))
		}
		return Grant{}, nil
	}
	return Grant{}, fmt.Errorf("unsupported op %q", req.Op)
}

// Libraries maps each name for --library to the function that creates its client.
type Libraries map[string]func(Setup) (Client, error)

// Serve handles requests with the library that the program's argument names, until stdin closes.
func Serve(libraries Libraries) {
	log.SetFlags(0)
	if len(os.Args) != 2 || libraries[os.Args[1]] == nil {
		for name := range libraries {
			log.Printf("usage: %s %s", os.Args[0], name)
		}
		os.Exit(2)
	}
	connect := libraries[os.Args[1]]
	var current *run
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		var req request
		if err := json.Unmarshal(lines.Bytes(), &req); err != nil {
			log.Fatalf("invalid request: %v", err)
		}
		switch {
		case req.Op == "ping":
			respond(response{ID: req.ID}, nil)
		case req.Op == "setup":
			if current != nil {
				current.discard()
				current = nil
			}
			client, err := connect(Setup{req.Endpoints, req.Client, req.Lock, millis(req.LeaseMs), millis(req.RetryMs)})
			if err == nil {
				current = &run{client: client, defaultLock: req.Lock, threads: map[int]chan request{}}
			}
			respond(response{ID: req.ID, Protocol: 1, Election: client.Election != nil, Features: &client.Features}, err)
		case current == nil:
			respond(response{ID: req.ID}, errors.New("setup must come first"))
		default:
			current.dispatch(req)
		}
	}
	if err := lines.Err(); err != nil {
		log.Fatal(err)
	}
}
