package testnode

import (
	"context"
	"io"
	"net"
	"path/filepath"
	"syscall"
	"testing"
)

// StartWithReplica starts a voter and a read replica. After cutOff, the voter can no longer reach the replica.
func StartWithReplica(t *testing.T) (voter, replica *Node, cutOff func()) {
	t.Helper()
	start := func(flags ...string) *Node {
		httpAddress := freeAddress(t)
		node, _ := launch(t, append(flags, "-http-addr="+httpAddress, filepath.Join(t.TempDir(), "data")))
		node.URL = "http://" + httpAddress
		WaitFor(t, "a node is ready", func() bool { return node.Get("/readyz") != "" })
		return node
	}
	voterAddress, replicaAddress := freeAddress(t), freeAddress(t)
	ctx, cutOff := context.WithCancel(t.Context())
	advertised := relayTCP(ctx, t, replicaAddress)
	voter = start("-raft-addr=" + voterAddress)
	replica = start("-raft-addr="+replicaAddress, "-raft-adv-addr="+advertised, "-raft-non-voter", "-join="+voterAddress)
	return voter, replica, cutOff
}

// Freeze stops the node's process without closing its connections.
func (n *Node) Freeze(t *testing.T) {
	t.Helper()
	if err := n.command.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
}

// relayTCP returns an address that forwards connections to target until ctx is done.
func relayTCP(ctx context.Context, t *testing.T, target string) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	context.AfterFunc(ctx, func() { listener.Close() })
	pipe := func(to, from net.Conn) {
		context.AfterFunc(ctx, func() { to.Close() })
		_, _ = io.Copy(to, from) // Any error ends the connection.
		to.Close()
	}
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			if server, err := net.Dial("tcp", target); err != nil {
				client.Close()
			} else {
				go pipe(client, server)
				go pipe(server, client)
			}
		}
	}()
	return listener.Addr().String()
}
