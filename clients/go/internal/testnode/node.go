// Package testnode starts nodes for the driver's tests, and injects faults between a client and a node.
//
// The server is the program in the environment variable QUORLITED, or else quorlited in PATH. The package
// requires Linux.
package testnode

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// Timeout is how long a test waits for a condition. It is reached only if the test fails.
const Timeout = time.Minute

// The server would otherwise release a leaked write lock after 5 seconds, and hide the leak.
var commonFlags = []string{"-txn-lock-idle-timeout=10m", "-txn-lock-timeout=10m"}

// client keeps no connections, so that its goroutines cannot be mistaken for a leak in the driver.
var client = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: Timeout}

// A Node is a running server. It is killed at the end of its test.
type Node struct {
	URL     string
	command *exec.Cmd
}

// Program returns the name of the server's executable.
func Program() string { return cmp.Or(os.Getenv("QUORLITED"), "quorlited") }

// Start starts a single node with an empty database, and waits until it is ready.
func Start(t *testing.T, flags ...string) *Node {
	t.Helper()
	node, stdout := launch(t, append([]string{"-ephemeral"}, flags...))
	line, err := bufio.NewReader(stdout).ReadString('\n')
	if err != nil {
		t.Fatalf("the node did not print its URL: %v", err)
	}
	node.URL = strings.TrimSpace(line)
	return node
}

// StartCluster starts three nodes, and waits until they are ready.
func StartCluster(t *testing.T) []*Node {
	t.Helper()
	raftAddresses := []string{freeAddress(t), freeAddress(t), freeAddress(t)}
	var nodes []*Node
	for i, raftAddress := range raftAddresses {
		httpAddress := freeAddress(t)
		node, _ := launch(t, []string{
			"-node-id=" + strconv.Itoa(i), "-http-addr=" + httpAddress, "-raft-addr=" + raftAddress,
			"-bootstrap-expect=3", "-join=" + strings.Join(raftAddresses, ","), filepath.Join(t.TempDir(), "data"),
		})
		node.URL = "http://" + httpAddress
		nodes = append(nodes, node)
	}
	for _, node := range nodes {
		WaitFor(t, "a node is ready", func() bool { return node.Get("/readyz") != "" })
	}
	return nodes
}

// Leader waits until one of the nodes is the leader, and returns it.
func Leader(t *testing.T, nodes []*Node) *Node {
	t.Helper()
	leader := -1
	WaitFor(t, "a node is the leader", func() bool {
		leader = slices.IndexFunc(nodes, func(node *Node) bool {
			return strings.Contains(node.Get("/status?key=store.raft.state"), "Leader")
		})
		return leader >= 0
	})
	return nodes[leader]
}

// Kill sends SIGKILL, and waits for the process to exit.
func (n *Node) Kill() {
	// Both calls fail if the node has been killed before.
	_ = n.command.Process.Kill()
	_ = n.command.Wait()
}

// Get returns the body of the response for path, or "" unless the node responds with status 200.
func (n *Node) Get(path string) string {
	resp, err := client.Get(n.URL + path)
	if err != nil {
		return ""
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		return ""
	}
	return string(body)
}

// Requests returns the number of requests for path that the node has received from clients.
func (n *Node) Requests(path string) int {
	_, rest, _ := strings.Cut(n.Get("/metrics"), fmt.Sprintf("\nquorlite_http_requests_total{path=%q} ", path))
	value, _, _ := strings.Cut(rest, "\n")
	count, _ := strconv.Atoi(value) // A missing series counts as 0.
	return count
}

// StepDown makes the leader transfer its leadership to another node.
func (n *Node) StepDown(t *testing.T) {
	t.Helper()
	n.Post(t, "/leader?wait", "")
}

// Post sends a JSON body, and fails the test unless the node responds with status 200.
func (n *Node) Post(t *testing.T, path, body string) {
	t.Helper()
	resp, err := client.Post(n.URL+path, "application/json", strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		t.Fatalf("%s responded with %s", path, resp.Status)
	}
}

// WaitForMetric waits until a metric without labels has the value.
func (n *Node) WaitForMetric(t *testing.T, name string, value int) {
	t.Helper()
	line := fmt.Sprintf("%s %d", name, value)
	WaitFor(t, line, func() bool { return strings.Contains(n.Get("/metrics"), "\n"+line+"\n") })
}

// WaitFor polls until condition returns true, and fails the test after [Timeout].
func WaitFor(t *testing.T, description string, condition func() bool) {
	t.Helper()
	for deadline := time.Now().Add(Timeout); !condition(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting for this condition: %s", description)
		}
	}
}

func launch(t *testing.T, args []string) (node *Node, stdout io.Reader) {
	t.Helper()
	var log strings.Builder
	command := exec.Command(Program(), slices.Concat(commonFlags, args)...)
	// An ephemeral node that is killed cannot delete its own directory.
	command.Env = append(os.Environ(), "TMPDIR="+t.TempDir())
	command.Stderr = &log
	command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	stdout, err := command.StdoutPipe()
	if err == nil {
		err = command.Start()
	}
	if err != nil {
		t.Fatalf("could not start a node: %v; add quorlited to PATH, or set QUORLITED to its path", err)
	}
	node = &Node{command: command}
	t.Cleanup(func() {
		node.Kill()
		if t.Failed() {
			t.Logf("log of %s:\n%s", node.URL, &log)
		}
	})
	return node, stdout
}

// freeAddress returns an unused port on a random loopback address, where no other test is going to take it.
func freeAddress(t *testing.T) string {
	t.Helper()
	listener, err := net.Listen("tcp", fmt.Sprintf("127.%d.%d.%d:0", 1+rand.N(250), rand.N(250), 1+rand.N(250)))
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	return listener.Addr().String()
}
